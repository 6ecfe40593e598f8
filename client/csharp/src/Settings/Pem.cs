#nullable enable
using System.Text;

namespace Ticketing.Settings;

/// <summary>Prepares the text of a PEM file for .NET, which reads it.</summary>
internal static class Pem
{
    public const int MaxFileBytes = 4 << 20;

    private const string Begin = "-----BEGIN ";
    private const string Dashes = "-----";

    /// <summary>
    /// Returns the text from each BEGIN line to the next, without byte order marks or indentation. Given the whole
    /// file, .NET would take a block that is commented out, and would need quadratic time for blocks without an end.
    /// </summary>
    public static IEnumerable<string> Split(byte[] content)
    {
        var text = Encoding.UTF8.GetString(content).Replace("\ufeff", "");
        // A file that ends without a line break runs into the next file when they are concatenated.
        text = text.Replace(Dashes + Begin, $"{Dashes}\n{Begin}");
        text = string.Join('\n', text.Split('\r', '\n').Select(Values.Trim));
        var pieces = $"\n{text}".Split($"\n{Begin}").Skip(1);
        return pieces.Select(piece => Begin + piece.Split(Begin, 2)[0]);
    }

    public static FormatException Missing(string label) =>
        new($"the file has no usable block {Begin}{label}{Dashes}; it must be PEM, saved as UTF-8, with line breaks");
}
