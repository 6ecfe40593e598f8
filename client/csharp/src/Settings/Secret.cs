#nullable enable
using System.Text;
using System.Text.Unicode;

namespace Ticketing.Settings;

/// <summary>A secret without the blanks around it.</summary>
internal sealed class Secret(byte[] clean)
{
    public const int MaxFileBytes = 64 << 10;

    private const string Quotes = "\"'\u2018\u2019\u201c\u201d";

    public byte[] Clean => clean;

    /// <summary>Returns the first secret in a variable. An empty variable gives the empty secret.</summary>
    public static Secret OfVariable(string text)
    {
        if (text == "") return new Secret([]);
        if (Values.Trim(text) == "") throw new FormatException("it is blank; fill it in, or unset it");
        RefuseNul(text);
        var entries = text.Split(',');
        var empty = Array.FindIndex(entries, entry => Values.Trim(entry) == "");
        if (empty >= 0 && empty < entries.Length - 1)
            throw new FormatException($"secret {empty + 1} is empty; remove it, or fill it in");
        return new Secret(Encoding.UTF8.GetBytes(Values.Trim(entries[0])));
    }

    /// <summary>Returns the first secret in a file.</summary>
    public static Secret OfFile(byte[] content)
    {
        var isText = Utf8.IsValid(content);
        var encoding = isText ? Encoding.UTF8 : Encoding.Latin1; // Latin-1 keeps any bytes as they are.
        var text = encoding.GetString(content).Replace("\r\n", "\n");
        RefuseNul(text);
        if (text.EndsWith('\n')) text = text[..^1];

        var lines = new List<string>();
        foreach (var line in text.Split('\n'))
        {
            // Among random bytes, a CR is a byte like any other.
            var parts = isText ? line.Split('\r').Select(Values.Trim) : [TrimBytes(line)];
            lines.AddRange(parts.Where(part => part != ""));
        }
        if (lines.Count == 0) throw new FormatException("0 lines that are not blank; write one secret per line");
        // A secret may begin with # if it stands alone. Words above a blank line are a template without its secret.
        var standsAlone = lines.Count == 1 && (!text.Contains('\n') || !lines[0].AsSpan().ContainsAny(' ', '\t'));
        if (!standsAlone) lines.RemoveAll(line => line.StartsWith('#'));
        if (lines is not [var first, ..])
            throw new FormatException("it has only comments, which begin with #; write one secret per line");
        return new Secret(encoding.GetBytes(first));
    }

    /// <summary>Says what to do after a server has refused this secret.</summary>
    public string AdviceOnRefusal()
    {
        const string Likely = "the likely cause: this client's secret";
        var text = Encoding.UTF8.GetString(clean);
        if (text == "") return "set TICKETING_TOKEN or TICKETING_TOKEN_FILE";
        if (Quotes.Contains(text[0]) && Quotes.Contains(text[^1])) return $"{Likely} has quotes around it";
        if (clean.AsSpan().StartsWith("TICKETING_"u8) || clean.AsSpan().StartsWith("export TICKETING_"u8))
            return $"{Likely} begins with the name of a variable";
        if (text.AsSpan().ContainsAny('\r', '\n')) return $"{Likely} has a line break inside";
        if (text is ['#', ' ', ..] || text.Contains(" #")) return $"{Likely} has a comment";
        return "ask the operator whether it was changed or revoked, or " +
            "compare it with the server's, where quotes count as a part of it";
    }

    /// <summary>Trims bytes that were read as Latin-1. The blanks among them are those of UTF-8.</summary>
    private static string TrimBytes(string bytes)
    {
        var rest = bytes.AsSpan();
        var blanks = Values.Blanks.Select(blank => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes([blank]))).ToList();
        for (var before = -1; before != rest.Length;)
        {
            before = rest.Length;
            foreach (var blank in blanks)
            {
                if (rest.StartsWith(blank)) rest = rest[blank.Length..];
                if (rest.EndsWith(blank)) rest = rest[..^blank.Length];
            }
        }
        return rest.ToString();
    }

    /// <summary>HMAC pads its key with NULs, so such a secret could equal a shorter one, or the empty one.</summary>
    private static void RefuseNul(string text)
    {
        if (text.Contains('\0')) throw new FormatException("a secret has a NUL byte; save it as UTF-8 text");
    }
}
