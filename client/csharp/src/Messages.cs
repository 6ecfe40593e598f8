#nullable enable
using System.Globalization;
using System.Text;

namespace Ticketing;

/// <summary>Puts keys and other foreign text into error messages and warnings.</summary>
internal static class Messages
{
    /// <summary>
    /// Returns text as the command `ticketing` shows it. Characters that a terminal would hide or obey are escaped.
    /// </summary>
    public static string Escape(string text)
    {
        const string Named = "\a\b\t\n\v\f\r\"\\", Names = "abtnvfr\"\\";
        var shown = new StringBuilder();
        for (var i = 0; i < text.Length; i += char.IsSurrogatePair(text, i) ? 2 : 1)
        {
            var code = char.IsSurrogatePair(text, i) ? char.ConvertToUtf32(text, i) : text[i];
            var named = Named.IndexOf(text[i]);
            if (named >= 0) shown.Append('\\').Append(Names[named]);
            else if (code == ' ' || IsVisible(text, i)) shown.Append(char.ConvertFromUtf32(code));
            else if (code < 0x80) shown.Append("\\x").Append(code.ToString("x2", CultureInfo.InvariantCulture));
            else if (code < 0x10000) shown.Append("\\u").Append(code.ToString("x4", CultureInfo.InvariantCulture));
            else shown.Append("\\U").Append(code.ToString("x8", CultureInfo.InvariantCulture));
        }
        return shown.ToString();
    }

    private static bool IsVisible(string text, int index) =>
        CharUnicodeInfo.GetUnicodeCategory(text, index) is not (UnicodeCategory.SpaceSeparator
            or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator
            or UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.Surrogate
            or UnicodeCategory.PrivateUse or UnicodeCategory.OtherNotAssigned);
}
