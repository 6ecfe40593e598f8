namespace Ticketing.Tests;

/// <summary>The settings that a program gives to the constructor.</summary>
static class SettingsTests
{
    public static void AWrongNameIsRefusedWithAdvice()
    {
        const string NoNamespaces = "no namespaces. Put a prefix in the key";
        (string Name, string Advice)[] cases =
        [
            ("addrs", "TICKETING_ADDRS"), ("HOSTS", "TICKETING_ADDRS"), ("TICKETING_ADDR", "TICKETING_ADDRS"),
            ("adress", "TICKETING_ADDRS"), ("Password", "TICKETING_TOKEN"), ("TlsCa", "TICKETING_TLS_CA"),
            ("namespace", NoNamespaces), ("Prefix", NoNamespaces), ("key_prefix", NoNamespaces),
        ];
        foreach (var (name, advice) in cases)
        {
            var message = Throws<ArgumentException>(() => Open(new() { [name] = "s3cret" })).Message;
            Contains(advice, message);
            True(!message.Contains("s3cret"));
        }
        // The program itself may read a variable with a prefix, and put that before its keys.
        Open(new() { ["https_proxy"] = "", ["TICKETING_TOKEN_FILE"] = "f", ["TICKETING_KEY_PREFIX"] = "staging/" });
        new Locks(null).Dispose(); // It compiles only while no other constructor takes a null.
    }

    // The test changes the environment, so it needs a process of its own.
    public static void AnEmptySettingHidesNoProtection() => Rig.Finish(Rig.StartProgram("empty-settings", []));

    internal static void GiveEmptySettings()
    {
        foreach (var word in "TLS_CA TLS_CLIENT_CERT TLS_CLIENT_KEY TLS_INSECURE TOKEN_FILE TOKEN".Split(' '))
        {
            var name = $"TICKETING_{word}";
            Open(new() { [name] = "" });
            Environment.SetEnvironmentVariable(name, "set");
            foreach (var empty in new[] { null, " ", "\"\"", "" })
                Contains(name, Throws<ArgumentException>(() => Open(new() { [name] = empty })).Message);
        }
        Open(new() { ["TICKETING_TOKEN"] = "", ["TICKETING_TOKEN_FILE"] = "in its place" });
        Open(new() { ["TICKETING_TOKEN"] = "in its place", ["TICKETING_TOKEN_FILE"] = "" });
    }

    static void Open(Dictionary<string, string> settings) => new Locks(settings).Dispose();
}
