package ticketing;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

class WireTest {
    private static final String FRAMES = "wire/testdata/client-v1-frames.json";
    private static final String HANDSHAKES = "auth/testdata/client-v1-handshake.json";

    private static ByteBuffer ascii(String text) {
        return StandardCharsets.US_ASCII.encode(text);
    }

    @Test
    void requests() throws IOException {
        for (Vector v : Vector.read(FRAMES, "requests")) {
            ByteBuffer out = ByteBuffer.allocate(Wire.HEADER_BYTES + Wire.MAX_KEY_BYTES);
            switch (v.text("op")) {
                case "acquire" -> Wire.putAcquire(out, v.hex("key_hex"), v.number("owner"), v.number("wait_ms"),
                        v.number("lease_ms"), v.number("age_ms"));
                case "release" -> Wire.putRelease(out, v.hex("key_hex"), v.number("owner"), v.number("token"));
                default -> Wire.putPing(out, v.number("owner"));
            }
            assertArrayEquals(v.hex("hex"), Arrays.copyOf(out.array(), out.position()), v::toString);
        }
    }

    @Test
    void replies() throws IOException {
        for (Vector v : Vector.read(FRAMES, "replies")) {
            byte[] frame = v.hex("hex");
            for (int length = 0; length < frame.length; length++) {
                ByteBuffer prefix = ByteBuffer.wrap(frame, 0, length);
                assertNull(Wire.takeReply(prefix));
                assertEquals(0, prefix.position());
            }
            ByteBuffer in = ByteBuffer.wrap(frame);
            Wire.Reply reply = Wire.takeReply(in);
            assertEquals(new Wire.Reply(v.text("op").charAt(0), (int) v.number("code"), v.number("ms"),
                    v.number("owner"), v.number("token"), v.text("text")), reply);
            assertFalse(in.hasRemaining());
            if (v.has("code_name")) {
                assertEquals(v.text("code_name"), reply.codeName());
            }
        }
    }

    @Test
    void malformedReplies() {
        for (String start : List.of("\0\0", "a\0", "A\1")) {
            assertThrows(ProtocolException.class, () -> Wire.takeReply(ascii(start + "\0".repeat(30))));
        }
    }

    @Test
    void handshakes() throws IOException {
        for (Vector v : Vector.read(HANDSHAKES, "cases")) {
            var handshake = new Handshake(v.hex("token_hex"), v.hex("client_name_hex"), v.hex("binding_hex"),
                    v.hex("client_nonce_hex"));
            byte[] greeting = v.hex("greeting_hex");
            byte[] welcome = v.hex("welcome_hex");
            assertNull(handshake.takeGreeting(ByteBuffer.wrap(greeting, 0, greeting.length - 1)));
            assertArrayEquals(v.hex("client_hello_hex"), handshake.takeGreeting(ByteBuffer.wrap(greeting)));
            assertNull(handshake.takeWelcome(ByteBuffer.wrap(welcome, 0, welcome.length - 1)));
            assertEquals(new Handshake.Welcome(v.number("role") == 1, v.number("max_in_flight"), v.text("domain_hex"),
                    v.text("leader")), handshake.takeWelcome(ByteBuffer.wrap(welcome)));
        }
    }

    @Test
    void wrongServerProofs() throws IOException {
        for (Vector v : Vector.read(HANDSHAKES, "wrong_server_proofs")) {
            var handshake = new Handshake(v.hex("token_hex"), new byte[0], v.hex("binding_hex"),
                    v.hex("client_nonce_hex"));
            handshake.takeGreeting(ascii("SHA256 " + v.text("nonce") + "\n"));
            assertThrows(Handshake.Rejected.class, () -> handshake.takeWelcome(ByteBuffer.wrap(v.hex("welcome_hex"))));
        }
    }

    @Test
    void greetingsOfStrangers() {
        var handshake = new Handshake(new byte[0], new byte[0], new byte[0], new byte[32]);
        for (String line : List.of("SSH-2.0-OpenSSH\r\n", "Etoo_many_connections\n", "x".repeat(256))) {
            assertThrows(ProtocolException.class, () -> handshake.takeGreeting(ascii(line)));
        }
    }
}
