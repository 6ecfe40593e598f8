package ticketing;

import java.io.EOFException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.SocketTimeoutException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.security.SecureRandom;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLException;

/** Opens one socket, and takes it through TLS and the handshake. It blocks for 5 s at most. */
final class Greeter {
    private static final long TIME_LIMIT = 5 * Clock.SECOND;
    private static final SecureRandom RANDOM = new SecureRandom();

    private final SocketChannel channel;
    private final SSLEngine engine; // null without TLS
    private final Link link;
    private final Selector selector;
    private final ByteBuffer out = ByteBuffer.allocate(256);
    private final long giveUpAt = Clock.now() + TIME_LIMIT;

    /** Consumes one part of the handshake. Returns null if that is not whole yet. */
    private interface Step<T> {
        T take(ByteBuffer in) throws IOException;
    }

    private Greeter(SocketChannel channel, SSLEngine engine, Selector selector) {
        this.channel = channel;
        this.engine = engine;
        this.selector = selector;
        link = new Link(channel, engine);
    }

    static Dialer.Greeted connect(Settings settings, String host, InetSocketAddress target, boolean siblings)
            throws IOException {
        byte[] secret = settings.secret().get();
        SSLEngine engine = settings.tls() == null ? null : settings.tls().get().newEngine(host, target.getPort());
        SocketChannel channel = SocketChannel.open();
        try (Selector selector = Selector.open()) {
            Greeter greeter = new Greeter(channel, engine, selector);
            greeter.open(target);
            return new Dialer.Greeted(greeter.link, greeter.shakeHands(secret, settings.name()), siblings);
        } catch (SSLException e) {
            channel.close();
            throw Dialer.withCause(Tls.explain(e), e);
        } catch (IOException | RuntimeException | Error e) {
            channel.close();
            throw e;
        }
    }

    private void open(InetSocketAddress target) throws IOException {
        try {
            channel.setOption(StandardSocketOptions.TCP_NODELAY, true).configureBlocking(false);
            for (boolean connected = channel.connect(target); !connected; connected = channel.finishConnect()) {
                await(SelectionKey.OP_CONNECT, "no answer");
            }
        } catch (IOException e) {
            String problem = Dialer.describe(e) + " (is the address right, and a server running there?)";
            throw Dialer.withCause(new ConnectException(problem), e);
        }
    }

    private Handshake.Welcome shakeHands(byte[] secret, byte[] name) throws IOException {
        byte[] binding = new byte[0];
        String noGreeting = "no greeting (is it the client port? if the server speaks TLS, set TICKETING_TLS_CA)";
        if (engine != null) {
            engine.beginHandshake();
            binding = read(in -> engine.getHandshakeStatus() == HandshakeStatus.NOT_HANDSHAKING
                    ? Tls.binding(engine.getSession())
                    : null, "TLS was not completed (is it the client port?)");
            noGreeting = "no greeting (is it the client port? the server may want a client certificate)";
        }
        byte[] nonce = new byte[Handshake.NONCE_BYTES];
        RANDOM.nextBytes(nonce);
        Handshake handshake = new Handshake(secret, name, binding, nonce);
        out.put(read(handshake::takeGreeting, noGreeting));
        return read(handshake::takeWelcome, "no welcome");
    }

    /** Writes what is pending, and reads until the step has its part. {@code missing} says what else has happened. */
    private <T> T read(Step<T> step, String missing) throws IOException {
        while (true) {
            boolean open = link.read();
            T part = step.take(link.in.flip());
            link.in.compact();
            if (part != null) {
                return part;
            }
            if (!open) {
                throw new EOFException("the server closed the connection: " + missing);
            }
            boolean written;
            try {
                written = link.write(out);
            } catch (IOException e) {
                link.read(); // A TLS alert tells more than the broken pipe that follows it.
                throw e;
            }
            await(SelectionKey.OP_READ | (written ? 0 : SelectionKey.OP_WRITE), missing);
        }
    }

    private void await(int interest, String missing) throws IOException {
        if (Thread.currentThread().isInterrupted()) {
            throw new InterruptedIOException("the client was closed");
        }
        long left = giveUpAt - Clock.now();
        if (left <= 0) {
            throw new SocketTimeoutException("after 5 s: " + missing);
        }
        channel.register(selector, interest);
        selector.select(key -> {}, Clock.ceilMillis(left));
    }
}
