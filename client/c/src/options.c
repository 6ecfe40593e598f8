/* Lays the options over the environment. */
#include "client.h"

extern char **environ;

static bool add_override(ticketing *client, const char *name, const char *value) {
    if (!value) return true;
    char **slot = client->overrides;
    while (*slot) slot++;
    size_t size = strlen(name) + strlen(value) + 2;
    *slot = (char *)malloc(size);
    if (*slot) snprintf(*slot, size, "%s=%s", name, value);
    return *slot != NULL;
}

static const char *check_options(const ticketing_options *options) {
    struct span addresses = clean_value(span_of(options->addrs)), first;
    if (options->addrs && !next_entry(&addresses, &first))
        return "there is no address in the option addrs: give host:port, or NULL to use TICKETING_ADDRS";
    if (options->token && options->token_file) return "the options token and token_file are both set: set only one";
    for (size_t i = 0; i < COUNT_OF(options->reserved); i++) {
        if (options->reserved[i]) return "the options have a reserved field that is set: fill them with zeros first";
    }
    return NULL;
}

INTERNAL bool take_options(ticketing *client, const ticketing_options *options) {
    client->bad_option = check_options(options);
    if (client->bad_option) return true;
    if (options->log) client->log = options->log;
    client->log_argument = options->log_argument;

    /* A secret in the options replaces the secret of the environment, in whichever variable that is. */
    const char *unset = options->token || options->token_file ? "" : NULL;
    return add_override(client, "TICKETING_ADDRS", options->addrs) &&
           add_override(client, "TICKETING_TOKEN", options->token ? options->token : unset) &&
           add_override(client, "TICKETING_TOKEN_FILE", options->token_file ? options->token_file : unset) &&
           add_override(client, "TICKETING_NAME", options->name) &&
           add_override(client, "TICKETING_TLS_CA", options->tls_ca) &&
           add_override(client, "TICKETING_TLS_CLIENT_CERT", options->tls_client_cert) &&
           add_override(client, "TICKETING_TLS_CLIENT_KEY", options->tls_client_key) &&
           add_override(client, "TICKETING_TLS_INSECURE", options->tls_insecure ? "yes" : NULL);
}

static bool is_overridden(const ticketing *client, const char *entry) {
    size_t through_equals = strcspn(entry, "=") + 1;
    for (char *const *own = client->overrides; *own; own++) {
        if (strncmp(*own, entry, through_equals) == 0) return true;
    }
    return false;
}

INTERNAL char **merge_environment(const ticketing *client) {
    size_t inherited = 0, count = 0;
    while (environ && environ[inherited]) inherited++;
    char **merged = (char **)calloc(inherited + MAX_OVERRIDES, sizeof *merged);
    if (!merged) return NULL;
    for (char *const *own = client->overrides; *own; own++) merged[count++] = *own;
    for (size_t i = 0; i < inherited; i++) {
        if (!is_overridden(client, environ[i])) merged[count++] = environ[i];
    }
    return merged;
}

INTERNAL const char *find_variable(char *const *environment, const char *name) {
    const char *behind_mark = NULL; /* The first line of a file from Notepad begins with a byte order mark. */
    for (; *environment; environment++) {
        struct span value = span_of(*environment);
        struct span written = cut(&value, "=");
        struct span clean = trim(written);
        if (clean.size != strlen(name) || !starts_with(clean, name)) continue;
        if (clean.size == written.size) return value.bytes;
        if (!behind_mark) behind_mark = value.bytes;
    }
    return behind_mark ? behind_mark : "";
}

static bool is_set(char *const *environment, const char *name) {
    return environment && clean_value(span_of(find_variable(environment, name))).size > 0;
}

INTERNAL bool check_empty_options(ticketing *client, char *const *environment) {
    static const struct {
        const char *option, *variable;
        const char *substitute; /* the variable of an option that can take its place */
    } protections[] = {
        {"tls_ca", "TICKETING_TLS_CA", "TICKETING_TLS_INSECURE"},
        {"tls_client_cert", "TICKETING_TLS_CLIENT_CERT", NULL},
        {"tls_client_key", "TICKETING_TLS_CLIENT_KEY", NULL},
        {"token or token_file", "TICKETING_TOKEN", "TICKETING_TOKEN_FILE"},
        {"token or token_file", "TICKETING_TOKEN_FILE", "TICKETING_TOKEN"},
    };
    for (size_t i = 0; i < COUNT_OF(protections); i++) {
        const char *variable = protections[i].variable, *substitute = protections[i].substitute;
        if (!is_set(environ, variable) || is_set(environment, variable)) continue;
        if (substitute && is_set(client->overrides, substitute)) continue;
        return note_problem(client, true, "the option %s is empty, and %s is set: fill it in, or use NULL",
                            protections[i].option, variable);
    }
    return true;
}
