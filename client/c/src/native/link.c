#include "link.h"

#include "../system.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/random.h>
#include <sys/time.h>

INTERNAL bool read_entropy(void *bytes, size_t size) { return getentropy(bytes, size) == 0; }

static void fail_link(struct broker *broker, struct connection *connection, const struct failure *failure, double now) {
    router_failed(&broker->router, connection, failure, now);
    broker_wake_by(broker, now);
}

static bool fail_with_error(const struct connection *connection, int error, struct failure *failure) {
    bool is_open = connection->state == CONNECTION_OPEN;
    return set_failure(failure, false, "%s%s", strerror(error),
                       is_open ? "" : " (is the address right, and a server running there?)");
}

static bool is_transient(int error) { return error == EAGAIN || error == EWOULDBLOCK || error == EINTR; }

static bool start_connecting(struct connection *connection, struct failure *failure) {
    struct link *link = connection->link;
    char port[8];
    snprintf(port, sizeof port, "%u", connection->peer->address.port);
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV}, *target;
    int error = getaddrinfo(connection->target, port, &hints, &target);
    if (error) return set_failure(failure, false, "%s (is the address right?)", gai_strerror(error));

    int yes = 1;
    struct timeval timeout = {.tv_usec = (suseconds_t)RECEIVE_TIMEOUT_MILLIS * 1000};
    bool started = open_private_socket(target->ai_family, &link->socket) &&
                   setsockopt(link->socket, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes) == 0 &&
                   setsockopt(link->socket, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) == 0 &&
                   setsockopt(link->socket, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
                   fcntl(link->socket, F_SETFL, O_NONBLOCK) == 0 &&
                   (connect(link->socket, target->ai_addr, target->ai_addrlen) == 0 || errno == EINPROGRESS);
    if (!started) fail_with_error(connection, errno, failure);
    freeaddrinfo(target);
    return started;
}

static bool prepare_link(struct connection *connection, const struct settings *settings, struct failure *failure) {
    struct link *link = calloc(1, sizeof *link);
    if (!link) return set_failure(failure, false, "no memory");
    connection->link = link;
    link->socket = -1;
    link->has_tls = settings->tls != NULL;

    buffer_append(&link->secret, buffer_span(&settings->secret));
    if (link->secret.failed) return set_failure(failure, false, "no memory");
    link->handshake.secret = buffer_span(&link->secret);
    link->handshake.name = span_of(settings->name);
    link->handshake.binding = make_span(link->tls.binding, link->has_tls ? BINDING_BYTES : 0);
    if (!read_entropy(link->handshake.client_nonce, CLIENT_NONCE_BYTES))
        return set_failure(failure, false, "the system gives no random bytes: %s", strerror(errno));
    return !link->has_tls ||
           tls_start(&link->tls, settings->tls, connection->peer->address.host, &link->unsent, failure);
}

INTERNAL void link_open(struct broker *broker, struct connection *connection, const struct settings *settings,
                        double now) {
    struct failure failure;
    connection->state = CONNECTION_GREETING;
    if (!prepare_link(connection, settings, &failure) || !start_connecting(connection, &failure))
        fail_link(broker, connection, &failure, now);
}

/* From here on the socket blocks, so that a caller can wait in recv. All other calls say MSG_DONTWAIT. */
INTERNAL void link_connected(struct broker *broker, struct connection *connection, double now) {
    struct link *link = connection->link;
    int error = 0;
    socklen_t size = sizeof error;
    if (getsockopt(link->socket, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    if (!error && fcntl(link->socket, F_SETFL, 0) != 0) error = errno;
    link->is_connected = !error;
    if (!error) return;
    struct failure failure;
    fail_with_error(connection, error, &failure);
    fail_link(broker, connection, &failure, now);
}

INTERNAL ssize_t link_receive(struct link *link, bool waits) {
    ssize_t size = recv(link->socket, link->received, sizeof link->received, waits ? 0 : MSG_DONTWAIT);
    return size < 0 ? -errno : size;
}

static bool decrypt_bytes(struct connection *connection, struct span bytes, struct failure *failure) {
    struct link *link = connection->link;
    if (tls_decrypt(&link->tls, bytes, &connection->input, &link->unsent, failure)) return true;
    if (!link->tls.is_established) { /* The alert of TLS tells the server that its certificate was refused. */
        struct span alert = buffer_span(&link->unsent);
        (void)send(link->socket, alert.bytes, alert.size, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
    return false;
}

static bool take_bytes(struct connection *connection, ssize_t size, struct failure *failure) {
    struct link *link = connection->link;
    if (size < 0) return fail_with_error(connection, (int)-size, failure);
    if (size == 0 && connection->state != CONNECTION_GREETING)
        return set_failure(failure, false, "the server has closed it");
    if (size == 0)
        return set_failure(failure, false, "the server ended the handshake (is it the client port? %s)",
                           link->has_tls ? "It may want a client certificate" : "For TLS, set TICKETING_TLS_CA");

    struct span bytes = make_span(link->received, (size_t)size);
    if (link->has_tls) return decrypt_bytes(connection, bytes, failure);
    buffer_append(&connection->input, bytes);
    return !connection->input.failed || set_failure(failure, false, "no memory");
}

static void shake_hands(struct broker *broker, struct connection *connection, double now) {
    struct link *link = connection->link;
    struct failure *failure = &link->handshake.failure;
    enum handshake_state state = handshake_receive(&link->handshake, &connection->input, &connection->output);
    if (state == HANDSHAKE_GOES_ON) return;
    broker_wake_by(broker, now);
    if (state == HANDSHAKE_WELCOMED) {
        dial_welcomed(&broker->router, connection, &link->handshake.welcome);
    } else {
        if (state == HANDSHAKE_SECRET_REFUSED)
            append_part(failure->text, sizeof failure->text, "; ", secret_advice(link->handshake.secret));
        fail_link(broker, connection, failure, now);
    }
}

INTERNAL void link_take(struct broker *broker, struct connection *connection, ssize_t size, double now) {
    if (connection->state == CONNECTION_CLOSED || (size < 0 && is_transient((int)-size))) return;
    struct failure failure;
    if (!take_bytes(connection, size, &failure))
        fail_link(broker, connection, &failure, now);
    else if (connection->state == CONNECTION_GREETING)
        shake_hands(broker, connection, now);
    else if (connection->state == CONNECTION_OPEN)
        broker_received(broker, connection, now);
}

static bool send_output(struct connection *connection, struct failure *failure) {
    struct link *link = connection->link;
    struct buffer *output = &connection->output;
    if (link->has_tls && output->size > 0 && !output->failed) {
        if (!tls_encrypt(&link->tls, buffer_span(output), &link->unsent, failure)) return false;
        output->size = 0;
    }
    if (output->failed || link->unsent.failed) return set_failure(failure, false, "no memory for what is to be sent");

    struct buffer *bytes = link->has_tls ? &link->unsent : output;
    ssize_t sent = send(link->socket, bytes->bytes, bytes->size, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0) return is_transient(errno) || fail_with_error(connection, errno, failure);
    buffer_consume(bytes, (size_t)sent);
    return true;
}

INTERNAL bool link_has_unsent(const struct connection *connection) {
    const struct link *link = connection->link;
    if (!link || !link->is_connected || connection->state == CONNECTION_CLOSED) return false;
    return connection->output.size > 0 || connection->output.failed || link->unsent.size > 0;
}

INTERNAL void link_write(struct broker *broker, struct connection *connection, double now) {
    struct failure failure;
    if (link_has_unsent(connection) && !send_output(connection, &failure)) fail_link(broker, connection, &failure, now);
}

INTERNAL void link_close(struct connection *connection) {
    struct link *link = connection->link;
    if (!link) return;
    if (link->socket >= 0 && !connection->has_notes) {
        /* Otherwise the kernel could deliver an acquire long after its recall. */
        struct linger discard = {.l_onoff = 1, .l_linger = 0};
        if (connection->discards_unsent || connection->in_flight > 0)
            setsockopt(link->socket, SOL_SOCKET, SO_LINGER, &discard, sizeof discard);
        close_private(link->socket);
    }
    tls_end(&link->tls);
    buffer_free(&link->unsent);
    buffer_free(&link->secret);
    free(link);
    connection->link = NULL;
}
