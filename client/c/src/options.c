/* Lays the options over the environment, and chooses the transport. */
#include "client.h"

#include <sys/stat.h>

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
    if ((unsigned)options->transport > TICKETING_PIPE)
        return "the option transport: use TICKETING_AUTO, TICKETING_NATIVE or TICKETING_PIPE";
    for (size_t i = 0; i < COUNT_OF(options->reserved); i++) {
        if (options->reserved[i]) return "the options have a reserved field that is set: fill them with zeros first";
    }
    return NULL;
}

INTERNAL bool take_options(ticketing *client, const ticketing_options *options) {
    client->bad_option = check_options(options);
    if (client->bad_option) return true;
    client->wanted = options->transport;
    client->log = options->log;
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
           add_override(client, "TICKETING_TLS_INSECURE", options->tls_insecure ? "yes" : NULL) &&
           add_override(client, "TICKETING_BINARY", options->binary);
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

/* An empty or relative entry of the PATH is skipped. Any file in the current folder could otherwise get the secret. */
INTERNAL bool find_binary(char *const *environment, char path[PATH_BYTES]) {
    const char *name = find_variable(environment, "TICKETING_BINARY");
    const char *folders = find_variable(environment, "PATH");
    if (!*name) name = "ticketing";
    if (!*folders) folders = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    bool is_path = strchr(name, '/') != NULL;
    for (struct span rest = span_of(folders); !is_path && rest.size > 0;) {
        struct span folder = cut(&rest, ":");
        if (!starts_with(folder, "/")) continue;
        struct stat status;
        snprintf(path, PATH_BYTES, "%.*s/%s", (int)folder.size, folder.bytes, name);
        if (stat(path, &status) == 0 && S_ISREG(status.st_mode) && access(path, X_OK) == 0) return true;
    }
    snprintf(path, PATH_BYTES, "%s", name);
    return is_path;
}

static bool has_binary(char *const *environment) {
    char path[PATH_BYTES];
    if (*find_variable(environment, "TICKETING_BINARY")) return true;
    return *find_variable(environment, "PATH") && find_binary(environment, path);
}

static bool read_transport(ticketing *client, char *const *environment, ticketing_transport *choice) {
    struct span word = clean_value(span_of(find_variable(environment, "TICKETING_TRANSPORT")));
    char shown[48];
    if (word.size == 0 || is_word(word, "auto"))
        *choice = TICKETING_AUTO;
    else if (is_word(word, "native"))
        *choice = TICKETING_NATIVE;
    else if (is_word(word, "pipe"))
        *choice = TICKETING_PIPE;
    else
        return note_problem(client, true, "TICKETING_TRANSPORT=%s: use native, pipe or auto",
                            escape(shown, sizeof shown, word, true));
    return true;
}

INTERNAL bool choose_transport(ticketing *client, char *const *environment, ticketing_transport *choice) {
    *choice = client->wanted;
    if (*choice == TICKETING_AUTO && !read_transport(client, environment, choice)) return false;
#ifdef TICKETING_WITH_NATIVE
    if (*choice == TICKETING_AUTO) *choice = has_binary(environment) ? TICKETING_PIPE : TICKETING_NATIVE;
#else
    if (*choice == TICKETING_NATIVE) {
        /* Version 0.2.0 does not read the variable, and it may be meant for other programs in the same environment.
         * So it does not stop a program that can use the pipe. */
        if (client->wanted == TICKETING_NATIVE || !has_binary(environment))
            return note_problem(client, true,
                                "this build has no native transport: link the library that `make install` builds "
                                "with OpenSSL, or install ticketing and use the pipe");
        snprintf(client->warning, sizeof client->warning,
                 "TICKETING_TRANSPORT=native is ignored, because this build has only the pipe: link the library that "
                 "`make install` builds with OpenSSL, or set TICKETING_TRANSPORT=pipe");
    }
    *choice = TICKETING_PIPE;
#endif
    return true;
}
