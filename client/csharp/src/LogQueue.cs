#nullable enable
using System.Diagnostics;
using Ticketing.Native;

namespace Ticketing;

/// <summary>
/// Calls the program's logger in a thread of its own, so that a slow logger costs the program no lock.
/// </summary>
internal sealed class LogQueue(Action<TraceLevel, string> logger, TraceLevel mostDetailed = TraceLevel.Verbose)
{
    /// <summary>The log of all clients that have no logger.</summary>
    public static readonly LogQueue StandardError =
        new((_, message) => Console.Error.WriteLine($"ticketing: {message}"), TraceLevel.Warning);

    /// <summary>While this many lines wait for the logger, further lines are dropped.</summary>
    private const int MaxLines = 1000;

    private readonly Queue<(TraceLevel Level, string Message)> lines = new(); // guards isRunning too
    private bool isRunning;

    public void Add(TraceLevel level, string message)
    {
        if (level > mostDetailed) return;
        lock (lines)
        {
            if (lines.Count < MaxLines) lines.Enqueue((level, message));
            if (!isRunning) isRunning = Background.TryRun("log", Deliver);
        }
    }

    /// <summary>Gives the logger a second to write the waiting lines.</summary>
    public void Flush()
    {
        lock (lines)
        {
            if (isRunning) Monitor.Wait(lines, TimeSpan.FromSeconds(1));
        }
    }

    private void Deliver()
    {
        while (true)
        {
            (TraceLevel Level, string Message) line;
            lock (lines)
            {
                isRunning = lines.TryDequeue(out line);
                if (!isRunning)
                {
                    Monitor.PulseAll(lines);
                    return;
                }
            }
            try
            {
                logger(line.Level, line.Message);
            }
            catch (OutOfMemoryException)
            {
                // There is no memory to report this.
            }
            catch (Exception error) // An exception in this thread would end the program.
            {
                Trace.TraceError($"ticketing: the logger has failed: {error}");
            }
        }
    }
}
