#nullable enable
namespace Ticketing.Native;

/// <summary>
/// The client's own threads. It uses none of the pool, because all of those may be waiting for locks.
/// The end of a lease must be reported even at the process's limit of threads, so all transports share a spare one.
/// </summary>
internal static class Background
{
    private static readonly Queue<Action> Postponed = new(capacity: 16); // for the spare thread; guards what follows
    private static int spareUsers;
    private static bool hasSpare;

    /// <summary>Starts a thread that does not keep the program running, and inherits no AsyncLocal values.</summary>
    /// <exception cref="IOException">The process is at its limit of threads or memory.</exception>
    public static Thread Start(string job, Action work)
    {
        try
        {
            var thread = new Thread(() => SurviveFullHeap(work)) { IsBackground = true, Name = $"ticketing {job}" };
            thread.UnsafeStart();
            return thread;
        }
        catch (Exception error) when (error is OutOfMemoryException or ThreadStartException)
        {
            throw new IOException("this process cannot start a thread (is it at its limit of threads?)", error);
        }
    }

    /// <summary>Runs work in a new thread, or else in the spare one. Returns false if there is neither.</summary>
    public static bool TryRun(string job, Action work)
    {
        try
        {
            Start(job, work);
            return true;
        }
        catch (IOException)
        {
            lock (Postponed)
            {
                if (!hasSpare) return false;
                Postponed.Enqueue(work);
                Monitor.Pulse(Postponed);
                return true;
            }
        }
    }

    /// <summary>Keeps the spare thread running until <see cref="ReleaseSpare"/>.</summary>
    /// <exception cref="IOException">It cannot be started.</exception>
    public static void KeepSpare()
    {
        lock (Postponed)
        {
            if (!hasSpare) Start("spare", RunPostponed);
            hasSpare = true;
            spareUsers++;
        }
    }

    public static void ReleaseSpare()
    {
        lock (Postponed)
        {
            spareUsers--;
            Monitor.Pulse(Postponed);
        }
    }

    private static void RunPostponed()
    {
        while (true)
        {
            Action? work;
            lock (Postponed)
            {
                while (Postponed.Count == 0 && spareUsers > 0) Monitor.Wait(Postponed);
                hasSpare = Postponed.TryDequeue(out work);
            }
            if (work is null) return;
            SurviveFullHeap(work);
        }
    }

    private static void SurviveFullHeap(Action work)
    {
        try
        {
            work();
        }
        catch (OutOfMemoryException)
        {
            // Even the handler of an exception can run out of memory, and that would end the program.
        }
    }
}
