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
    public const string TlsCa = "TICKETING_TLS_CA";
    public const string TlsInsecure = "TICKETING_TLS_INSECURE";
    public const string TlsClientCert = "TICKETING_TLS_CLIENT_CERT";
    public const string TlsClientKey = "TICKETING_TLS_CLIENT_KEY";

    public const string NoNamespaces = "Ticketing has no namespaces. Put a prefix in the key, such as " +
        "\"staging/\", or run a separate server or cluster.";

    private const string Prefix = "TICKETING_";

    private static readonly string[] Own =
        [Addrs, Token, TokenFile, Name, TlsCa, TlsInsecure, TlsClientCert, TlsClientKey];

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
    /// Returns the misspellings of our variables. Other names pass, because one environment can serve a server too.
    /// Throws if a name was meant to be the address.
    /// </summary>
    public string[] FindUnknown()
    {
        var unknown = values.Keys
            .Where(name => !Own.Contains(name) && Values.Clean(this[name]) != "" && !IsServiceLink(name))
            .Order(StringComparer.Ordinal)
            .ToList();
        var misspelled = unknown.Find(IsNearAddrs);
        if (Values.Clean(this[Addrs]) == "" && misspelled is not null)
        {
            throw new FormatException(
                $"\"{Messages.Escape(misspelled)}\" is set, and {Addrs} is not: rename it to {Addrs}, or set both");
        }
        return [.. unknown.Where(IsNearOwn)];
    }

    public static bool NamesANamespace(string name) =>
        Regex.IsMatch(name.ToUpperInvariant(), "^(TICKETING)?_?(KEY)?_?(NAME_?SPACE|PREFIX)$");

    private static bool IsNearOwn(string name)
    {
        var upper = name.ToUpperInvariant();
        return upper.StartsWith(Prefix, StringComparison.Ordinal) && Own.Any(own => Resembles(upper, own));
    }

    private static bool Resembles(string upper, string own)
    {
        // To begin with TICKETING_TOKEN is not enough, because the server has TICKETING_TOKEN_FLOOR.
        var isLonger = upper.StartsWith(own, StringComparison.Ordinal) && own != Token;
        return isLonger || own.StartsWith(upper, StringComparison.Ordinal) || IsWithin(2, upper, own);
    }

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
