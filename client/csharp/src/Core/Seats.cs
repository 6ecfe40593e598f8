#nullable enable
namespace Ticketing.Core;

/// <summary>
/// The addresses of the cluster's nodes. A client with few addresses learns them, to hear of the next cluster leader.
/// </summary>
internal sealed class Seats(int configured)
{
    /// <summary>With so many, at least one node hears of each new cluster leader.</summary>
    private const int EnoughAddresses = 3;
    private const int MaxSeats = 5;

    /// <summary>The time from the first offer to the first question, so that a short program never asks.</summary>
    private const double LearnAfterMs = 2000;
    private const double LearnEveryMs = 5000;

    private readonly string?[] addresses = new string?[MaxSeats];
    private double? learnAt; // It is null until a node has offered the addresses.

    public bool Learns => configured < EnoughAddresses;

    public bool Has(string address) => addresses.Contains(address);

    /// <summary>Replaces the address of a seat. Returns false if there is no such seat.</summary>
    public bool Learn(int seat, string address)
    {
        if (seat is < 1 or > MaxSeats) return false;
        addresses[seat - 1] = address;
        return true;
    }

    public void Clear() => Array.Clear(addresses);

    /// <summary>Asks on each connection to a serving node if that is due, and returns when to call it again.</summary>
    public double AskNodes(List<Session> sessions, double now)
    {
        var offering = sessions.FindAll(session => session.Serves && session.OffersNodes);
        if (!Learns || offering.Count == 0) return Broker.Never;
        learnAt ??= now + LearnAfterMs;
        if (now >= learnAt)
        {
            foreach (var session in offering) session.Out.Nodes();
            learnAt = now + LearnEveryMs;
        }
        return learnAt.Value;
    }
}
