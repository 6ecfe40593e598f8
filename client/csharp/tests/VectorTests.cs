using System.Text;
using System.Text.Json.Nodes;
using Ticketing.Core;
using Ticketing.Settings;

namespace Ticketing.Tests;

/// <summary>The cases that all clients share, except those of certificates.</summary>
static class VectorTests
{
    const string Frames = "wire/testdata/client-v1-frames.json", Handshakes = "auth/testdata/client-v1-handshake.json";
    const string SettingsCases = "auth/testdata/settings.json", Once = "client/testdata/once.json";

    public static void RequestsAreEncoded() => Each(Frames, "requests", row =>
    {
        var requests = new Requests();
        var (op, owner) = (row.Text("op"), ulong.Parse(row.Text("owner")));
        if (op == "ping") requests.Ping(owner);
        else if (op == "release") requests.Release(owner, row.Text("key"), ulong.Parse(row.Text("token")));
        else requests.Acquire(owner, row.Text("key"), (uint)row["wait_ms"], (uint)row["lease_ms"], (uint)row["age_ms"]);
        Equal(row.Text("hex"), Hex(requests.Bytes.ToArray()));
    });

    public static void RepliesAreDecoded() => Each(Frames, "replies", row =>
    {
        var bytes = row.Bytes("hex");
        for (var length = 0; length < bytes.Length; length++) Equal(0, Reply.Decode(bytes[..length], out _));
        Equal(bytes.Length, Reply.Decode(bytes, out var reply));
        var (owner, token) = (ulong.Parse(row.Text("owner")), ulong.Parse(row.Text("token")));
        var op = (Op)row.Text("op")[0];
        Equal(new Reply(op, (ushort)row["code"], (uint)row["ms"], owner, token, row.Text("text")), reply);
        if (row["code_name"] is not null) Equal(row.Text("code_name"), reply.CodeName);
    });

    public static void StreamsAreSplit() => Each(Frames, "reply_streams", row =>
    {
        var rest = row.Bytes("hex");
        foreach (var length in row["lengths"].AsArray())
        {
            Equal((int)length, Reply.Decode(rest, out _));
            rest = rest[(int)length..];
        }
        Equal(0, Reply.Decode(rest, out _));
    });

    public static void BothSidesProveTheSecret() => Each(Handshakes, "cases", row =>
    {
        var handshake = Greeted(row, row.Bytes("client_name_hex"));
        Equal(row.Text("client_hello_hex"), Hex(handshake.Hello()));
        var bytes = row.Bytes("welcome_hex");
        True(handshake.ReadWelcome(bytes[..^1], out _) is null);
        var want =
            new Welcome((int)row["role"] == 1, (uint)row["max_in_flight"], row.Text("domain_hex"), row.Text("leader"));
        Equal(want, handshake.ReadWelcome(bytes, out _));
    });

    public static void WrongProofsAreRefused() => Each(Handshakes, "wrong_server_proofs", row =>
        Throws<AuthException>(() => Greeted(row, []).ReadWelcome(row.Bytes("welcome_hex"), out _)));

    public static void Secrets()
    {
        Each(SettingsCases, "secret_files", row => CheckSecret(row, () => Secret.OfFile(row.Bytes("hex"))));
        Each(SettingsCases, "secret_variables", row => CheckSecret(row, () => Secret.OfVariable(row.Text("text"))));
        Equal("ff0dfe", Hex(Secret.OfFile(Convert.FromHexString("c2a020ff0dfeefbbbf0a")).Clean));
    }

    public static void PlainValues()
    {
        Equal((string)Load(SettingsCases)["blanks"], new string(Values.Blanks));
        Each(SettingsCases, "values", row => Equal(row.Text("value"), Values.Clean(row.Text("text"))));
        Each(SettingsCases, "booleans", row =>
            Check(row, () => Values.ParseBoolean(row.Text("text")), value => Equal((bool)row["value"], value)));
    }

    public static void AddressLists()
    {
        Each(SettingsCases, "addresses", row => Check(row, () => Addresses.ParseList(row.Text("text")), list =>
            Equal(string.Join(' ', row["addresses"].AsArray()), string.Join(' ', list))));
        Each(SettingsCases, "long_addresses", row => Check(
            row,
            () => Addresses.ParseList(string.Concat(Enumerable.Repeat(row.Text("unit"), (int)row["times"]))),
            list => Equal((int)row["times"], list.Length)));
        Each(SettingsCases, "empty_addresses", row =>
        {
            Throws<ArgumentException>(() => Locks.Create(new() { Addresses = row.Text("text") }));
            Config Read() => ConfigOf(new() { [Variables.Addrs] = row.Text("text") });
            if ((bool)row["unset_as_variable"]) Equal("127.0.0.1:5225", Read().Addresses.Single());
            else Throws<FormatException>(() => Read());
        });
    }

    public static void Paths() => Each(SettingsCases, "paths", row =>
    {
        var folder = Rig.NewFolder();
        foreach (var (name, content) in row["files"].AsObject())
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.Join(folder, name)));
            File.WriteAllText(Path.Join(folder, name), (string)content);
        }
        foreach (var (name, target) in row["links"].AsObject())
            File.CreateSymbolicLink(Path.Join(folder, name), (string)target);
        var path = row.Text("path").Replace("{folder}", folder);
        Check(row, () => ConfigOf(new() { [Variables.TokenFile] = path }), config =>
        {
            Equal(row.Text("secret"), Encoding.UTF8.GetString(config.ReadSecret().Clean));
            if (row["file"] is null) return;
            foreach (var content in new[] { "new", "" }) // An empty file is being replaced, so the last secret stays.
            {
                File.WriteAllText(Path.Join(folder, row.Text("file")), content);
                Equal("new", Encoding.UTF8.GetString(config.ReadSecret().Clean));
            }
        });
    });

    public static void NamesOfVariables()
    {
        Each(SettingsCases, "names", row =>
        {
            Config Read() => ConfigOf(new() { [row.Text("name")] = "a" });
            if (row.Text("is") == "misspelled")
                Contains(Variables.Addrs, Throws<FormatException>(() => Read()).Message);
            else Equal(row.Text("is") == "unknown" ? 1 : 0, Read().UnknownVariables.Length);
        });
    }

    public static void KeysInErrorsAreEscaped()
    {
        using var locks = new Testing.InMemoryServer().CreateLocks();
        Each(SettingsCases, "quoted_keys", row =>
        {
            using var held = locks.Acquire(row.Text("key"), Wait, Lease);
            var error = Throws<LockException>(() => locks.Acquire(row.Text("key"), TimeSpan.Zero, Lease));
            Contains($"{row.Text("shown")}: ", error.Message);
        });
        Each(SettingsCases, "quoted_texts", row =>
            Equal(row.Text("quoted"), $"\"{Messages.Escape(row.Text("text"))}\""));
    }

    public static void Rounds()
    {
        var now = DateTimeOffset.UtcNow;
        Each(Once, "keys", row =>
        {
            var time = row.Time("time_ms").ToOffset(TimeSpan.FromMinutes(-210));
            var options = new OnceOptions(row.Span("round_ms")) { Scheduled = (bool)row["scheduled"] ? time : null };
            var round = Round.Select(row.Text("name"), options, options.Scheduled is null ? time : now);
            Equal((row.Text("key"), row.Time("start_ms")), (round.Key, round.Start));
        });
    }

    internal static Config ConfigOf(Dictionary<string, string> variables) =>
        new(new Variables(variables, new Dictionary<string, string>()));

    internal static JsonNode Load(string file) => JsonNode.Parse(File.ReadAllText($"../../{file}"));

    /// <summary>Checks every row of a list, and reports all that fail.</summary>
    internal static void Each(string file, string list, Action<JsonNode> check)
    {
        var rows = Load(file)[list].AsArray();
        var failures = new List<string>();
        foreach (var row in rows)
        {
            try
            {
                check(row);
            }
            catch (Exception error)
            {
                failures.Add($"{list}: {row["name"] ?? row.ToJsonString()}: {error.GetType().Name}: {error.Message}");
            }
        }
        True(rows.Count > 0 && failures.Count == 0, $"all rows pass\n{string.Join('\n', failures)}");
    }

    static void Check<T>(JsonNode row, Func<T> read, Action<T> check)
    {
        if (row["error"] is null) check(read());
        else Contains(row.Text("error"), Throws<FormatException>(() => read()).Message);
    }

    static void CheckSecret(JsonNode row, Func<Secret> read) => Check(row, read, secret =>
        Equal((string)row["clean"].AsArray().FirstOrDefault() ?? "", Encoding.UTF8.GetString(secret.Clean)));

    static Handshake Greeted(JsonNode row, byte[] name)
    {
        var handshake =
            new Handshake(row.Bytes("token_hex"), name, row.Bytes("client_nonce_hex"), row.Bytes("binding_hex"));
        Equal(51, handshake.ReadGreeting(Encoding.ASCII.GetBytes($"SHA256 {row["nonce"]}\n")));
        return handshake;
    }

    static string Hex(byte[] bytes) => Convert.ToHexString(bytes).ToLowerInvariant();

    static string Text(this JsonNode row, string field) => (string)row[field];

    static byte[] Bytes(this JsonNode row, string field) => Convert.FromHexString(row.Text(field));

    static TimeSpan Span(this JsonNode row, string field) => TimeSpan.FromMilliseconds((double)row[field]);

    static DateTimeOffset Time(this JsonNode row, string field) =>
        DateTimeOffset.FromUnixTimeMilliseconds((long)row[field]);
}
