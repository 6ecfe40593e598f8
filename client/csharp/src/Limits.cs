#nullable enable
using System.Globalization;
using System.Text;
using Ticketing.Core;

namespace Ticketing;

/// <summary>Checks what a caller asks for. Each check throws a LockException with the outcome Invalid.</summary>
internal static class Limits
{
    /// <summary>The longest limit of a lead, which is also the longest round of a scheduled job.</summary>
    public static readonly TimeSpan LongestLimit = TimeSpan.FromDays(366);
    public static readonly TimeSpan LongestLease = TimeSpan.FromMilliseconds(Wire.MaxLeaseMs);

    public const string AdviceToLead = ". For longer work use RunLeadAsync";

    public static TimeSpan ShortestLease(in Terms terms) => TimeSpan.FromSeconds(terms.Leads ? 3 : 1);

    public static void Check(in Terms terms)
    {
        CheckKey(terms.Key, Wire.MaxKeyBytes);
        if (!terms.WaitsForever && terms.Wait.TotalMilliseconds is < 0 or > Wire.MaxWaitMs)
        {
            var forever = terms.Leads ? ", or Timeout.InfiniteTimeSpan" : "";
            throw Invalid(terms.Key, $"a wait of {Show(terms.Wait)}: want 0 to 3600 s{forever}");
        }
        if (terms.Lease < ShortestLease(terms) || terms.Lease > LongestLease)
        {
            var range = $"{Show(ShortestLease(terms))} to {Show(LongestLease)}";
            var advice = terms.Lease > LongestLease && !terms.Leads ? AdviceToLead : "";
            throw Invalid(terms.Key, $"a lease of {Show(terms.Lease)}: want {range}{advice}");
        }
    }

    public static void CheckKey(string key, int maxBytes)
    {
        ArgumentNullException.ThrowIfNull(key);
        var hasBadCharacter = key.AsSpan().ContainsAnyInRange('\0', ' ') || key.Contains('\x7f');
        if (key == "" || hasBadCharacter || Encoding.UTF8.GetByteCount(key) > maxBytes)
            throw Invalid(key, $"a key has 1 to {maxBytes} bytes of UTF-8, and no space or control character");
        if (key.AsSpan().ContainsAnyInRange('\ud800', '\udfff') && key != AfterUtf8(key))
            throw Invalid(key, "the key has half of a surrogate pair, which UTF-8 lacks");
    }

    public static LockException Invalid(string key, string problem) =>
        new(Outcome.Invalid, $"\"{Messages.Escape(key[..Math.Min(key.Length, Wire.MaxKeyBytes)])}\": {problem}");

    public static string Show(TimeSpan time) => $"{time.TotalSeconds.ToString(CultureInfo.InvariantCulture)} s";

    private static string AfterUtf8(string text) => Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text));
}
