#nullable enable
using System.Text.RegularExpressions;

namespace Ticketing.Settings;

/// <summary>Checks the settings that a program gives to the constructor of <see cref="Locks"/>.</summary>
internal static class SettingsMap
{
    private static readonly string[] ClientWords =
        ["ADDRS", "TOKEN", "TOKEN_FILE", "NAME", "TLS_CA", "TLS_INSECURE", "TLS_CLIENT_CERT", "TLS_CLIENT_KEY"];

    /// <summary>Throws ArgumentException for a wrong name, and for an empty value that hides a protection.</summary>
    public static void Check(Dictionary<string, string> settings)
    {
        foreach (var (name, value) in settings)
        {
            var isInherited = Environment.GetEnvironmentVariable(name) == value; // as in a copy of the environment
            if (!isInherited && AdviceOnName(name) is { } advice)
                throw new ArgumentException($"unknown setting \"{name}\": {advice}", nameof(settings));
            if (HidesProtection(settings, name))
            {
                var problem = $"{name} is empty, and would hide the environment variable: fill it in, or leave it out";
                throw new ArgumentException(problem, nameof(settings));
            }
        }
    }

    /// <summary>
    /// Says what to do about a name that was meant to be one of ours. Returns null for a right name, and for the
    /// variables of other programs, such as PATH.
    /// </summary>
    private static string? AdviceOnName(string name)
    {
        var upper = name.ToUpperInvariant();
        var word = Regex.Replace(upper, "^TICKETING|[^A-Z]", "");
        if (Regex.IsMatch(word, "^(ADDR(ESS)?|HOST|SERVER|ENDPOINT|URL)E?S?$")) word = "ADDRS";
        if (word is "SECRET" or "PASSWORD") word = "TOKEN";
        if (Array.Find(ClientWords, known => known.Replace("_", "") == word) is { } right)
            return name == $"TICKETING_{right}" ? null : $"use TICKETING_{right}";
        if (name == upper || name.EndsWith("_proxy", StringComparison.Ordinal)) return null;
        if (Variables.NamesANamespace(name)) return Variables.NoNamespaces;
        return $"use a variable such as {Variables.Addrs} or {Variables.Token}";
    }

    /// <summary>
    /// An empty value usually comes from a missing setting. One form of the secret may give way to the other.
    /// </summary>
    private static bool HidesProtection(Dictionary<string, string> settings, string name)
    {
        if (!IsBlank(settings[name]) || IsBlank(Environment.GetEnvironmentVariable(name))) return false;
        if (name == Variables.Token) return IsBlank(settings.GetValueOrDefault(Variables.TokenFile));
        if (name == Variables.TokenFile) return IsBlank(settings.GetValueOrDefault(Variables.Token));
        return name.StartsWith("TICKETING_TLS_", StringComparison.Ordinal);
    }

    private static bool IsBlank(string? value) =>
        value is null || value.All(c => char.IsWhiteSpace(c) || "\"'\u200b\ufeff".Contains(c));
}
