/* What the tests of an exit share. It needs rig.h. */

/* Runs a program that ends with exit. */
static inline void run_program(void (*program)(void)) {
    pid_t child = fork();
    if (child == 0) {
        alarm(60);
        program();
        exit(0);
    }
    expect_success(child);
}

static void (*last_work)(void);

static inline ssize_t do_last_work(void *cookie, const char *bytes, size_t size) {
    (void)cookie, (void)bytes;
    if (size > 0) last_work(); /* musl adds an empty write. */
    return (ssize_t)size;
}

/* Has a function called when the exit flushes stdio, which is after all handlers and destructors. */
static inline void work_last(void (*work)(void)) {
    last_work = work;
    fputc('x', fopencookie(NULL, "w", (cookie_io_functions_t){.write = do_last_work}));
}

static inline void dawdle(void) { sleep_ms(20); }

static inline long read_counter(FILE *file) {
    long count = 0;
    CHECK(file && fscanf(file, "%ld", &count) == 1);
    rewind(file);
    return count;
}

static inline void add_one_without_flushing(const char *path, const char *name) {
    alarm(60);
    locks = ticketing_open();
    granted(ticketing_ask(locks, name, 30, TICKETING_DEFAULT_LEASE));
    FILE *file = fopen(path, "r+");
    fprintf(file, "%ld\n", read_counter(file) + 1);
    work_last(dawdle); /* The newest stream is flushed first. */
    exit(0);
}

/* Has programs add 1 to a counter, four at a time. A lease outlasts a wait, so no program may wait for a lease. */
static inline void expect_no_lost_update(const char *name) {
    const char *is_long = getenv("LONG");
    long programs = is_long && *is_long ? 200 : 8;
    char path[] = "/tmp/ticketing-counter-XXXXXX";
    int descriptor = mkstemp(path);
    CHECK(write(descriptor, "0\n", 2) == 2 && close(descriptor) == 0);
    for (long started = 0; started < programs; started += 4) {
        alarm(90);
        pid_t children[4];
        for (int i = 0; i < 4; i++) {
            children[i] = fork();
            if (children[i] == 0) add_one_without_flushing(path, name);
        }
        for (int i = 0; i < 4; i++) expect_success(children[i]);
    }
    FILE *file = fopen(path, "r");
    long count = read_counter(file);
    fclose(file);
    unlink(path);
    if (count != programs) fprintf(stderr, "%ld programs have counted to %ld\n", programs, count);
    CHECK(count == programs);
}
