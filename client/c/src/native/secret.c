#include "secret.h"

/* HMAC pads its key with NULs, so such a secret could equal a shorter one, or the empty one. */
static const char has_nul[] =
    "a secret has a NUL byte; save it as UTF-8 text, or make a new one with `ticketing gen-token`";

static const char *replace_secret(struct buffer *secret, struct span text) {
    struct buffer next = {0};
    buffer_append(&next, text);
    if (next.failed) return "no memory";
    buffer_free(secret);
    *secret = next;
    return NULL;
}

INTERNAL const char *secret_of_variable(struct span text, struct buffer *secret) {
    /* A blank value is more often a template that failed than a wish to go without a secret. */
    if (text.size > 0 && trim(text).size == 0) return "it is blank; fill it in, or unset it";
    if (memchr(text.bytes, '\0', text.size)) return has_nul;
    for (struct span rest = text; trim(rest).size > 0;) {
        if (trim(cut(&rest, ",")).size == 0) return "one of its secrets is empty; remove it, or fill it in";
    }
    return replace_secret(secret, trim(cut(&text, ",")));
}

static bool is_utf8(struct span text) {
    for (uint32_t code; text.size > 0;) {
        size_t size = decode_utf8(text, &code);
        if (size == 0) return false;
        text = span_from(text, size);
    }
    return true;
}

/* What a file has apart from blank lines. */
struct secret_lines {
    size_t count;
    struct span first, first_uncommented;
};

static struct secret_lines find_secret_lines(struct span text) {
    struct secret_lines lines = {0};
    const char *separators = is_utf8(text) ? "\r\n" : "\n"; /* Among random bytes, a CR is a byte like any other. */
    while (text.size > 0) {
        struct span line = trim(cut(&text, separators));
        if (line.size == 0) continue;
        if (lines.count++ == 0) lines.first = line;
        if (lines.first_uncommented.size == 0 && !starts_with(line, "#")) lines.first_uncommented = line;
    }
    return lines;
}

INTERNAL const char *secret_of_file(struct span text, struct buffer *secret) {
    if (memchr(text.bytes, '\0', text.size)) return has_nul;
    struct secret_lines lines = find_secret_lines(text);
    if (lines.count == 0) return "0 lines that are not blank; write one secret per line";

    /* A secret may begin with "#" if it stands alone. Words above a blank line are a template without its secret. */
    bool has_one_line = !contains(make_span(text.bytes, text.size - 1), "\n");
    bool stands_alone = lines.count == 1 && (has_one_line || !contains_any(lines.first, " \t"));
    struct span line = stands_alone ? lines.first : lines.first_uncommented;
    if (line.size == 0) return "it has only comments, which begin with #; write one secret per line";
    return replace_secret(secret, line);
}

static bool has_quote(struct span text, bool (*has)(struct span, const char *)) {
    static const char *const quotes[] = {"\"", "'", "\xe2\x80\x98", "\xe2\x80\x99", "\xe2\x80\x9c", "\xe2\x80\x9d"};
    for (size_t i = 0; i < COUNT_OF(quotes); i++) {
        if (has(text, quotes[i])) return true;
    }
    return false;
}

INTERNAL const char *secret_advice(struct span clean) {
    if (clean.size == 0) return "set TICKETING_TOKEN or TICKETING_TOKEN_FILE";
    if (has_quote(clean, starts_with) && has_quote(clean, ends_with))
        return "this client's secret has quotes around it, which count as a part of it";
    bool has_name = starts_with(clean, "TICKETING_") || starts_with(clean, "export TICKETING_");
    if (has_name || contains_any(clean, "\r\n") || starts_with(clean, "# ") || contains(clean, " #"))
        return "this client's secret has a variable's name, a line break or a comment, which counts as a part of it";
    return "ask the operator whether it was changed or revoked, or "
           "compare it with the server's, where quotes count as a part of it";
}
