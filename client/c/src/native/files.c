#include "files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* What a pipe has said. A pipe is empty after one reading, but each client of this process and of its forks needs the
 * content. So these are never changed or freed, and the list needs no mutex. */
struct drained_pipe {
    dev_t device;
    ino_t inode;
    struct buffer content;
    struct drained_pipe *next;
};

static struct drained_pipe *drained_pipes;

static bool recall_pipe(const struct stat *status, struct buffer *content) {
    const struct drained_pipe *pipe = __atomic_load_n(&drained_pipes, __ATOMIC_ACQUIRE);
    while (pipe && (pipe->device != status->st_dev || pipe->inode != status->st_ino)) pipe = pipe->next;
    if (pipe) buffer_append(content, buffer_span(&pipe->content));
    return pipe != NULL;
}

static void remember_pipe(const struct stat *status, struct span content) {
    struct drained_pipe *pipe = calloc(1, sizeof *pipe);
    if (!pipe) return;
    pipe->device = status->st_dev;
    pipe->inode = status->st_ino;
    buffer_append(&pipe->content, content);
    for (bool is_added = false; !is_added;)
        is_added =
            __atomic_compare_exchange_n(&drained_pipes, &pipe->next, pipe, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED);
}

/* Reads until the content is longer than the limit. Returns 0, or the number of an error. */
static int read_file(const struct followed_file *file, struct buffer *content) {
    enum { CHUNK_BYTES = 16384 };
    struct stat status;
    if (stat(file->path, &status) != 0) return errno;
    if (S_ISFIFO(status.st_mode) && recall_pipe(&status, content)) return content->failed ? ENOMEM : 0;
    int descriptor = open(file->path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (descriptor < 0) return errno;
    int failed = 0;
    for (ssize_t size = 1; size != 0 && !failed && content->size <= file->limit_bytes;) {
        char *room = buffer_reserve(content, CHUNK_BYTES);
        size = room ? read(descriptor, room, CHUNK_BYTES) : -1;
        if (size >= 0)
            content->size += (size_t)size;
        else if (!room || errno != EINTR)
            failed = room ? errno : ENOMEM;
    }
    close(descriptor);
    if (!failed && S_ISFIFO(status.st_mode)) remember_pipe(&status, buffer_span(content));
    return failed;
}

static char *absolute_path(struct span path) {
    char *folder = starts_with(path, "/") ? NULL : getcwd(NULL, 0);
    char *whole = NULL;
    if (asprintf(&whole, "%s%s%.*s", folder ? folder : "", folder ? "/" : "", (int)path.size, path.bytes) < 0)
        whole = NULL;
    free(folder);
    return whole;
}

static const char *advice_for_path(struct span path) {
    if (starts_with(path, "-----BEGIN")) return " (this is PEM text: give the path of a file that holds it)";
    if (starts_with(path, "~") || contains_any(path, "$%"))
        return " (~, $ and % were not expanded: write the whole path)";
    return "";
}

/* No message shows the path, because it may be a secret in the wrong variable. */
INTERNAL bool follow_file(struct followed_file *file, const char *value, char problem[MESSAGE_BYTES]) {
    struct stat status;
    struct span path = lstat(value, &status) == 0 ? span_of(value) : clean_value(span_of(value));
    if (path.size == 0) return true;
    file->path = absolute_path(path);
    int failed = file->path ? read_file(file, &file->content) : ENOMEM;
    if (failed)
        return fail_with(problem, "%s: cannot read the file: %s%s", file->variable, strerror(failed),
                         advice_for_path(path));
    if (file->content.size > file->limit_bytes)
        return fail_with(problem, "%s: the file is longer than %zu KiB", file->variable, file->limit_bytes >> 10);
    return true;
}

INTERNAL bool refresh_file(struct followed_file *file) {
    struct stat status;
    if (!file->path || stat(file->path, &status) != 0 || !S_ISREG(status.st_mode)) return false;
    struct buffer content = {0};
    bool is_usable = read_file(file, &content) == 0 && content.size <= file->limit_bytes;
    if (!is_usable || spans_equal(buffer_span(&content), buffer_span(&file->content))) {
        buffer_free(&content);
        return false;
    }
    buffer_free(&file->content);
    file->content = content;
    return true;
}

INTERNAL void forget_file(struct followed_file *file) {
    free(file->path);
    buffer_free(&file->content);
}
