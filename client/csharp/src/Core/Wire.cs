#nullable enable
using System.Buffers;
using System.Buffers.Binary;
using System.Text;

namespace Ticketing.Core;

/// <summary>The limits and special values of protocol v1.</summary>
internal static class Wire
{
    public const int HeaderBytes = 24;
    public const int MaxKeyBytes = 128;
    public const uint MaxWaitMs = 3_600_000;
    public const uint MaxLeaseMs = 250_000;
    public const ulong WithdrawalToken = 0;
    public const ulong RecallToken = ulong.MaxValue;
    public const ulong FeaturesOwner = ulong.MaxValue;
}

/// <summary>The first byte of a reply.</summary>
internal enum Op : byte
{
    Granted = (byte)'A',
    Timeout = (byte)'T',
    Released = (byte)'R',
    NotHeld = (byte)'N',
    Noted = (byte)'C',
    Busy = (byte)'B',
    Error = (byte)'E',
    Moved = (byte)'M',
    Pong = (byte)'P',
    Node = (byte)'L',
}

/// <summary>Collects requests for one write.</summary>
internal sealed class Requests
{
    private readonly ArrayBufferWriter<byte> buffer = new();

    /// <summary>Counts the requests that get exactly one answer, which are all but those for the nodes.</summary>
    public int Count { get; private set; }

    public ReadOnlySpan<byte> Bytes => buffer.WrittenSpan;

    public void Acquire(ulong owner, string key, uint waitMs, uint leaseMs, uint ageMs) =>
        Append('A', owner, key, waitMs, ((ulong)leaseMs << 32) | ageMs);

    public void Lead(ulong owner, string key, uint waitMs, uint leaseMs, uint ageMs) =>
        Append('D', owner, key, waitMs, ((ulong)leaseMs << 32) | ageMs);

    public void Extend(ulong owner, string key, uint leaseMs, ulong ownerOfLead) =>
        Append('X', owner, key, leaseMs, ownerOfLead);

    public void Release(ulong owner, string key, ulong token) => Append('R', owner, key, 0, token);

    public void ReleaseAtClose(ulong owner, string key, ulong token) => Append('C', owner, key, 0, token);

    public void Ping(ulong owner) => Append('P', owner, "", 0, 0);

    public void Nodes() => Append('L', 0, "", 0, 0);

    public void Clear()
    {
        buffer.ResetWrittenCount();
        Count = 0;
    }

    private void Append(char op, ulong owner, string key, uint ms, ulong lastWord)
    {
        var frame = buffer.GetSpan(Wire.HeaderBytes + Wire.MaxKeyBytes);
        var keyBytes = Encoding.UTF8.GetBytes(key, frame[Wire.HeaderBytes..]);
        frame[0] = (byte)op;
        frame[1] = (byte)keyBytes;
        BinaryPrimitives.WriteUInt16BigEndian(frame[2..], 0);
        BinaryPrimitives.WriteUInt32BigEndian(frame[4..], ms);
        BinaryPrimitives.WriteUInt64BigEndian(frame[8..], owner);
        BinaryPrimitives.WriteUInt64BigEndian(frame[16..], lastWord);
        buffer.Advance(Wire.HeaderBytes + keyBytes);
        if (op != 'L') Count++;
    }
}

/// <summary>One frame from a server.</summary>
internal readonly record struct Reply(Op Op, ushort Code, uint Ms, ulong Owner, ulong Token, string Text)
{
    private const string Recovering = "recovering: earlier leases may still run, or a single server cannot write " +
        "its state file; `ticketing status` says why";

    private static readonly string[] BusyNames =
    [
        "no_leader", "not_leader", "shutting_down", "too_many_keys", "too_many_waiters", "too_many_in_flight",
        "recovering", "overloaded",
    ];

    private static readonly string[] ErrorNames =
    [
        "malformed", "invalid_key", "invalid_wait", "invalid_lease", "invalid_owner", "auth_failed",
        "unsupported_version", "indeterminate", "too_many_connections",
    ];

    /// <summary>The name of the code of a B or an E.</summary>
    public string CodeName => (Op == Op.Busy ? BusyNames : ErrorNames).ElementAtOrDefault(Code - 1) ?? $"code {Code}";

    /// <summary>The code of a B or an E with its reason, for a message.</summary>
    public string Reason
    {
        get
        {
            if (CodeName == "recovering")
                return Ms == 0 ? Recovering : FormattableString.Invariant($"{Recovering} (retry after {Ms / 1e3} s)");
            if (Text == "") return CodeName;
            return Messages.Escape(Text.StartsWith(CodeName, StringComparison.Ordinal) ? Text : $"{CodeName}: {Text}");
        }
    }

    /// <summary>Returns the length of the first frame, or 0 if the frame is not whole yet.</summary>
    /// <exception cref="IOException">The frame is malformed.</exception>
    public static int Decode(ReadOnlySpan<byte> bytes, out Reply reply)
    {
        reply = default;
        if (bytes.Length < Wire.HeaderBytes) return 0;
        var op = (Op)bytes[0];
        int textBytes = bytes[1];
        var code = BinaryPrimitives.ReadUInt16BigEndian(bytes[2..]);
        var isWellFormed = op switch
        {
            Op.Granted or Op.Released or Op.Timeout or Op.NotHeld or Op.Noted or Op.Pong => textBytes == 0 && code == 0,
            Op.Busy => textBytes == 0,
            Op.Moved => code == 0,
            _ => op is Op.Error or Op.Node,
        };
        if (!isWellFormed)
            throw new IOException($"the server sent a malformed reply: {Convert.ToHexString(bytes[..4])}");
        if (bytes.Length < Wire.HeaderBytes + textBytes) return 0;
        reply = new Reply(
            op,
            code,
            Ms: BinaryPrimitives.ReadUInt32BigEndian(bytes[4..]),
            Owner: BinaryPrimitives.ReadUInt64BigEndian(bytes[8..]),
            Token: BinaryPrimitives.ReadUInt64BigEndian(bytes[16..]),
            Text: textBytes == 0 ? "" : Encoding.UTF8.GetString(bytes.Slice(Wire.HeaderBytes, textBytes)));
        return Wire.HeaderBytes + textBytes;
    }
}
