#nullable enable
namespace Ticketing.Core;

/// <summary>
/// Decides what N means for a release that was sent more than once: see "A repeated release" in the protocol. N says
/// that the grant is gone, but not who ended it. If one of our own attempts did, the holder had its lock to the end.
/// A server answers the attempts on one connection in order, so the client has to guess only if an answer is lost.
/// </summary>
internal sealed class ReleaseAttempts
{
    private readonly List<Session> open = []; // the connection of each attempt that may be answered, oldest first
    private bool isLost; // An attempt may have taken effect, and its answer will not come.
    private bool isFirstLost; // The lost attempt was the oldest, so no open attempt counts as the first.

    /// <summary>An attempt was answered N, so no further attempt is sent.</summary>
    public bool IsGone { get; private set; }

    /// <summary>A lost attempt would explain that N.</summary>
    public bool IsExcusable { get; private set; }

    public void Add(Session session) => open.Add(session);

    /// <summary>Takes an N. isRunning says that the lease cannot have ended by itself.</summary>
    public void NotHeld(Session session, bool isRunning)
    {
        var answersFirst = !isFirstLost && open.FirstOrDefault() == session;
        if (!IsGone) IsExcusable = isRunning;
        if (answersFirst) IsExcusable = false;
        IsGone = true;
        open.RemoveAll(other => other == session); // Later attempts there find the grant gone too.
    }

    /// <summary>Takes a B or an E, and reports whether an open attempt was sent on that session.</summary>
    public bool Refused(Session session, bool isBusy)
    {
        var index = open.IndexOf(session);
        if (index < 0) return false;
        open.RemoveAt(index);
        isLost |= !isBusy; // Only B promises that the attempt had no effect.
        isFirstLost |= !isBusy && index == 0;
        return true;
    }

    /// <summary>Returns the outcome after an N, or null while other answers are worth waiting for.</summary>
    public Ending? Conclude(bool isOverdue)
    {
        var first = open.FirstOrDefault();
        isLost |= open.RemoveAll(session => isOverdue || !session.IsOpen) > 0;
        isFirstLost |= open.FirstOrDefault() != first;
        if (open.Count > 0) return null;
        return isLost && IsExcusable ? Ending.Released : Ending.NotHeld;
    }
}
