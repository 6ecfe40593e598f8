#nullable enable
using System.Collections;
using System.Text.RegularExpressions;

namespace Ticketing.Settings;

/// <summary>The environment, with a program's settings over it.</summary>
internal sealed class Variables
{
    public const string Addrs = "TICKETING_ADDRS";
    public const string Token = "TICKETING_TOKEN";
    public const string TokenFile = "TICKETING_TOKEN_FILE";
    public const string Name = "TICKETING_NAME";
    public const string Transport = "TICKETING_TRANSPORT";
    public const string TlsCa = "TICKETING_TLS_CA";
    public const string TlsInsecure = "TICKETING_TLS_INSECURE";
    public const string TlsClientCert = "TICKETING_TLS_CLIENT_CERT";
    public const string TlsClientKey = "TICKETING_TLS_CLIENT_KEY";

    public const string NoPipe = "remove this setting, because the client now always connects to the servers itself";
    public const string NoNamespaces = "Ticketing has no namespaces. Put a prefix in the key, such as " +
        "\"staging/\", or run a separate server or cluster.";

    private const string Prefix = "TICKETING_";
    private const string Nodes = "TICKETING_NODES";

    /// <summary>One environment can serve clients, commands and a server. auth/variables.go has the list.</summary>
    public static readonly string[] Known = """
        ADDRS TOKEN TOKEN_FILE NAME TRANSPORT TLS_CA TLS_INSECURE TLS_CLIENT_CERT TLS_CLIENT_KEY
        ADMIN_ADDRS LOCK_KEY LOCK_TOKEN LOCK_DEADLINE ADMIN_TOKEN ADMIN_TOKEN_FILE CLUSTER_SECRET CLUSTER_SECRET_FILE
        BOOTSTRAP BOOTSTRAP_FILE JOIN JOIN_FILE
        LISTEN ADVERTISE ADMIN_LISTEN COMPAT_LISTEN COMPAT_ADVERTISE COMPAT_FINGERPRINT LEGACY
        ALLOW_EMPTY_TOKEN ALLOW_PLAINTEXT ALLOW_ANONYMOUS_METRICS
        TLS_CERT TLS_KEY TLS_CLIENT_CA TLS_BINDING STATE_DIR ALLOW_VOLATILE_STATE_DIR TOKEN_FLOOR
        MAX_CONNECTIONS MAX_KEYS MAX_WAITERS MAX_WAITERS_PER_KEY MAX_IN_FLIGHT MAX_BUFFERED
        IDLE_TIMEOUT DRAIN_TIMEOUT LOG_LEVEL LOG_FORMAT
        NODES SEAT PEERS PEER_LISTEN PEER_ADVERTISE PEER_TLS_CERT PEER_TLS_KEY PEER_TLS_CA
        REJOIN AFTER_LOSS WHEN_EMPTY HEARTBEAT ELECTION_TIMEOUT LOG_MEMORY STOP_PATIENCE SLOW_LEADER
        """.Split([' ', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries).Select(word => Prefix + word).ToArray();

    private readonly Dictionary<string, string> values = [];

    public Variables(IDictionary environment, IDictionary settings)
    {
        foreach (var source in new[] { environment, settings })
        {
            foreach (DictionaryEntry entry in source)
            {
                // The first line of a file from Notepad begins with a byte order mark. A name without one wins.
                var name = Values.Trim((string)entry.Key);
                if (name == (string)entry.Key || !source.Contains(name)) values[name] = (string?)entry.Value ?? "";
            }
        }
    }

    /// <summary>Returns a value as it is written, or the empty string if it is not set.</summary>
    public string this[string name] => values.GetValueOrDefault(name, "");

    /// <summary>
    /// Returns the TICKETING_ variables that nothing reads. Throws if one was meant to be the address.
    /// </summary>
    public string[] FindUnknown()
    {
        var unknown = values.Keys
            .Where(name => !Known.Contains(name) && Values.Clean(this[name]) != "" && !IsServiceLink(name))
            .Order(StringComparer.Ordinal)
            .ToList();
        // Clients do not read TICKETING_NODES, so it counts as a near miss too.
        var misspelled = unknown.Find(IsNearAddrs) ?? (Values.Clean(this[Nodes]) == "" ? null : Nodes);
        if (Values.Clean(this[Addrs]) == "" && misspelled is not null)
        {
            throw new FormatException(
                $"\"{Messages.Escape(misspelled)}\" is set, and {Addrs} is not: rename it to {Addrs}, or set both");
        }
        return [.. unknown.Where(name => name.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase))];
    }

    public static bool NamesANamespace(string name) =>
        Regex.IsMatch(name.ToUpperInvariant(), "^(TICKETING)?_?(KEY)?_?(NAME_?SPACE|PREFIX)$");

    private static bool IsNearAddrs(string name)
    {
        var upper = name.ToUpperInvariant();
        string[] otherWords = ["HOST", "SERVER", "ENDPOINT", "URL", "NODE"];
        return upper.StartsWith($"{Prefix}ADDR", StringComparison.Ordinal)
            || otherWords.Any(word => upper == Prefix + word || upper == $"{Prefix}{word}S")
            || IsWithin(2, upper, Addrs);
    }

    /// <summary>Reports whether so many letters can be inserted, deleted, replaced or swapped to make b of a.</summary>
    private static bool IsWithin(int edits, ReadOnlySpan<char> a, ReadOnlySpan<char> b)
    {
        var common = a.CommonPrefixLength(b);
        a = a[common..];
        b = b[common..];
        if (a.IsEmpty || b.IsEmpty) return a.Length + b.Length <= edits;
        if (edits-- == 0) return false;
        var isSwap = a.Length > 1 && b.Length > 1 && a[0] == b[1] && a[1] == b[0];
        return IsWithin(edits, a[1..], b) || IsWithin(edits, a, b[1..]) || IsWithin(edits, a[1..], b[1..])
            || (isSwap && IsWithin(edits, a[2..], b[2..]));
    }

    /// <summary>
    /// Reports whether Kubernetes made the variable for a service whose name begins with "ticketing".
    /// </summary>
    private bool IsServiceLink(string name)
    {
        const string HostSuffix = "_SERVICE_HOST";
        return name.StartsWith(Prefix, StringComparison.Ordinal) && values.Keys
            .Where(key => key.EndsWith(HostSuffix, StringComparison.Ordinal))
            .Select(key => key[..^HostSuffix.Length])
            .Where(service => this[$"{service}_PORT"].Contains("://"))
            .Any(service => name == service + HostSuffix
                || $"{name}_".StartsWith($"{service}_PORT_", StringComparison.Ordinal)
                || $"{name}_".StartsWith($"{service}_SERVICE_PORT_", StringComparison.Ordinal));
    }
}
