#include "pem.h"

#include <openssl/evp.h>

#define PEM_DASHES "-----"
#define PEM_BEGIN PEM_DASHES "BEGIN "
#define PEM_END PEM_DASHES "END "

/* Appends the text with each `old` replaced. */
static void append_replacing(struct buffer *out, struct span text, const char *old, const char *replacement) {
    for (const char *found; (found = memmem(text.bytes, text.size, old, strlen(old)));) {
        size_t before = (size_t)(found - text.bytes);
        buffer_append(out, make_span(text.bytes, before));
        buffer_append(out, span_of(replacement));
        text = span_from(text, before + strlen(old));
    }
    buffer_append(out, text);
}

INTERNAL void pem_open(struct pem_reader *reader, struct span content) {
    *reader = (struct pem_reader){0};
    struct buffer unmarked = {0};
    append_replacing(&unmarked, content, "\xef\xbb\xbf", "");
    /* A file that ends without a line break runs into the next one under cat(1). */
    append_replacing(&reader->text, buffer_span(&unmarked), PEM_DASHES PEM_BEGIN, PEM_DASHES "\n" PEM_BEGIN);
    reader->rest = buffer_span(&reader->text);
    buffer_free(&unmarked);
}

INTERNAL void pem_close(struct pem_reader *reader) {
    buffer_free(&reader->text);
    buffer_free(&reader->base64);
    buffer_free(&reader->der);
}

/* Reports whether a line is a whole BEGIN or END line, and stores its label. */
static bool is_boundary(struct span line, const char *start, struct span *label) {
    if (!starts_with(line, start) || !ends_with(line, PEM_DASHES)) return false;
    *label = make_span(line.bytes + strlen(start), line.size - strlen(start) - strlen(PEM_DASHES));
    return true;
}

/* The lines with a colon at the start of a block are its headers. */
static void take_body_line(struct pem_reader *reader, struct span line) {
    if (reader->base64.size == 0 && contains(line, ":")) {
        reader->has_headers = true;
        reader->is_encrypted = reader->is_encrypted || contains(line, "ENCRYPTED");
        return;
    }
    while (line.size > 0) buffer_append(&reader->base64, cut(&line, " \t"));
}

static bool decode_body(struct pem_reader *reader) {
    const char *alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    size_t size = reader->base64.size;
    size_t padding =
        (size_t)ends_with(buffer_span(&reader->base64), "=") + ends_with(buffer_span(&reader->base64), "==");
    buffer_append(&reader->base64, make_span("", 1));
    reader->der.size = 0;
    unsigned char *room = (unsigned char *)buffer_reserve(&reader->der, size);
    if (!room || reader->base64.failed) return false;
    if (size % 4 != 0 || strspn(reader->base64.bytes, alphabet) != size - padding) return false;
    if (EVP_DecodeBlock(room, (unsigned char *)reader->base64.bytes, (int)size) < 0) return false;
    reader->der.size = size / 4 * 3 - padding;
    return true;
}

INTERNAL bool pem_next(struct pem_reader *reader) {
    bool has_begun = false;
    while (reader->rest.size > 0) {
        struct span line = trim(cut(&reader->rest, "\r\n"));
        if (is_boundary(line, PEM_BEGIN, &reader->label)) {
            has_begun = true;
            reader->has_headers = false;
            reader->is_encrypted = contains(reader->label, "ENCRYPTED");
            reader->base64.size = 0;
        } else if (has_begun && starts_with(line, PEM_END)) {
            struct span label;
            if (is_boundary(line, PEM_END, &label) && spans_equal(label, reader->label) && decode_body(reader))
                return true;
            has_begun = false;
        } else if (has_begun) {
            take_body_line(reader, line);
        }
    }
    return false;
}
