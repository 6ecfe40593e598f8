package ticketing;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Where a server listens. A wrong address is an IllegalArgumentException that says how to write it. */
record Address(String host, int port) {
    private static final int DEFAULT_PORT = 5225;
    private static final Pattern HOST_AND_PORT = Pattern.compile("(?:\\[([^\\[\\]]*)]|([^:\\[\\]]*)):([^:\\[\\]]*)");
    private static final Pattern IPV6 = Pattern.compile("(?=.*:.*:)[0-9a-fA-F:.]+(?:%(.+))?");

    /** Reads a list with commas or line breaks between its entries, and returns each as host:port. */
    static List<String> parseList(String text) {
        List<String> addresses = new ArrayList<>();
        for (String part : Text.clean(text).split("[,\r\n]")) {
            String entry = Text.clean(part);
            try {
                if (Text.containsAny(entry, " \t;\"'")) {
                    throw new IllegalArgumentException(
                            "use host:port, with commas between several, and no spaces, semicolons or quotes in one");
                }
                if (entry.matches("[0-9]+")) {
                    throw new IllegalArgumentException("the host is missing: use host:port, as in 127.0.0.1:" + entry);
                }
                if (!entry.isEmpty()) {
                    addresses.add(parse(entry).toString());
                }
            } catch (IllegalArgumentException e) {
                String shown = entry.replaceFirst(".*@", "***@"); // People put passwords before an @.
                throw new IllegalArgumentException("\"" + shown + "\": " + e.getMessage());
            }
        }
        if (addresses.isEmpty()) {
            throw new IllegalArgumentException("there is no address: use host:port, with commas between several");
        }
        return addresses;
    }

    static Address parse(String text) {
        if (text.contains("://")) {
            throw new IllegalArgumentException("use host:port, without a scheme such as tcp:// or http://");
        }
        String host = text.replaceAll("^\\[|]$", "");
        int port = DEFAULT_PORT;
        Matcher parts = HOST_AND_PORT.matcher(text);
        if (parts.matches()) {
            host = parts.group(1) != null ? parts.group(1) : parts.group(2);
            port = parts.group(3).matches("0*[0-9]{1,5}") ? Integer.parseInt(parts.group(3)) : 0;
        }
        if (port < 1 || port > 65535) {
            throw new IllegalArgumentException("use host:port, with a port from 1 to 65535");
        }
        if (host.isEmpty()) {
            throw new IllegalArgumentException("the host is missing: use host:port");
        }
        Matcher ipv6 = IPV6.matcher(host);
        String name = ipv6.matches() ? ipv6.group(1) : host;
        if (name != null && (Text.containsAny(name, ":/@[]" + Text.BLANKS) || Text.hasControl(name))) {
            throw new IllegalArgumentException(
                    "use host:port, with an IPv6 address in brackets; a name has no space, colon, slash or @");
        }
        return new Address(host, port);
    }

    @Override
    public String toString() {
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
    }
}
