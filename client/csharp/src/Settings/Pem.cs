#nullable enable
using System.Text;

namespace Ticketing.Settings;

/// <summary>One block of a PEM file. .NET's own reader would also take a block that is commented out.</summary>
internal sealed record Pem(string Label, string Headers, byte[] Der)
{
    public const int MaxFileBytes = 4 << 20;

    private const string Begin = "-----BEGIN ";
    private const string End = "-----END ";
    private const string Dashes = "-----";

    /// <summary>Returns the blocks that are whole, and skips everything else. It looks at each line once.</summary>
    public static IEnumerable<Pem> ReadBlocks(byte[] content)
    {
        var text = Encoding.UTF8.GetString(content).Replace("\ufeff", "");
        // A file that ends without a line break runs into the next file when they are concatenated.
        text = text.Replace(Dashes + Begin, $"{Dashes}\n{Begin}");
        string? label = null;
        var body = new List<string>();
        foreach (var line in text.Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries).Select(Values.Trim))
        {
            if (line.StartsWith(Begin, StringComparison.Ordinal) && line.EndsWith(Dashes, StringComparison.Ordinal))
            {
                label = line[Begin.Length..^Dashes.Length];
                body.Clear();
            }
            else if (label is not null && line.StartsWith(End, StringComparison.Ordinal))
            {
                if (line == End + label + Dashes && Decode(label, body) is { } block) yield return block;
                label = null;
            }
            else if (label is not null)
            {
                body.Add(line);
            }
        }
    }

    public static FormatException Missing(string label) =>
        new($"the file has no usable block {Begin}{label}{Dashes}; it must be PEM, saved as UTF-8, with its line breaks");

    private static Pem? Decode(string label, List<string> lines)
    {
        var headers = lines.TakeWhile(line => line.Contains(':')).ToList();
        var base64 = string.Concat(lines.Skip(headers.Count));
        var der = new byte[base64.Length];
        if (!Convert.TryFromBase64String(base64, der, out var length)) return null;
        return new Pem(label, string.Join('\n', headers), der[..length]);
    }
}
