package ticketing;

import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Chooses the transport that TICKETING_TRANSPORT asks for. */
final class Transports {
    private Transports() {}

    /** Throws Misconfigured for a wrong variable or file. */
    static Transport open(Map<String, String> settings, Background background) {
        Clock.checkRunning();
        Environment environment = Environment.ofProcess(settings);
        String binary = environment.path("TICKETING_BINARY");
        String choice = environment.value("TICKETING_TRANSPORT");
        boolean pipe = switch (choice.toLowerCase(Locale.ROOT)) {
            case "pipe" -> true;
            case "native" -> false;
            case "auto", "" -> !binary.isEmpty() || Child.findInPath("ticketing").isPresent();
            default -> throw new LockException.Misconfigured(
                    "TICKETING_TRANSPORT=\"" + choice + "\": use native, pipe or auto");
        };
        if (pipe) {
            return new PipeTransport(binary.isEmpty() ? "ticketing" : binary, settings, background);
        }
        try {
            Settings read = Settings.read(environment);
            List<String> ignored = Variables.ignored(environment);
            if (!ignored.isEmpty()) {
                background.warn(
                        "unknown variables are ignored: " + ignored
                                + "; docs/reference/reference.md lists all variables");
            }
            return NativeTransport.start(read, background);
        } catch (IllegalArgumentException e) {
            throw new LockException.Misconfigured(e.getMessage()).causedBy(e);
        }
    }
}
