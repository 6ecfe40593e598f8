#include "crypto.h"

#include "../client.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

static pthread_mutex_t openssl_mutex = PTHREAD_MUTEX_INITIALIZER;
static bool openssl_works;

static void lock_openssl(void) { pthread_mutex_lock(&openssl_mutex); }

static void unlock_openssl(void) { pthread_mutex_unlock(&openssl_mutex); }

#if OPENSSL_VERSION_NUMBER < 0x40000000L
static void note_openssl_cleanup(void) {
    release_all_at_exit(true); /* This is the last moment at which a request can be encrypted. */
    bool locked = lock_at_exit(&openssl_mutex);
    openssl_works = false;
    if (locked) unlock_openssl();
}

/* Without its exit handler, OpenSSL still works when the locks are released at exit. But the flag has no effect if the
 * program has used OpenSSL first. */
static bool initialise_openssl(void) {
    return OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL) == 1 && OPENSSL_atexit(note_openssl_cleanup) == 1;
}
#else
/* From version 4 on, OpenSSL has no exit handler. */
static bool initialise_openssl(void) { return OPENSSL_init_ssl(0, NULL) == 1; }
#endif

INTERNAL void guard_openssl_at_fork(void) { pthread_atfork(lock_openssl, unlock_openssl, unlock_openssl); }

static void start_openssl(void) {
    lock_openssl();
    openssl_works = initialise_openssl();
    unlock_openssl();
}

INTERNAL bool enter_openssl(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, start_openssl);
    lock_openssl();
    if (!openssl_works) {
        unlock_openssl();
        return false;
    }
    ERR_clear_error(); /* SSL_get_error would take an older error of this thread for its own. */
    return true;
}

INTERNAL void leave_openssl(void) {
    ERR_clear_error();
    unlock_openssl();
}
