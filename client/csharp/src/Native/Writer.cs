#nullable enable
using System.Buffers;

namespace Ticketing.Native;

/// <summary>
/// Writes to a connection without making a caller wait. A caller that is nearly alone writes by itself, which saves a
/// change of threads. Otherwise a thread sends what has gathered in one write.
/// </summary>
internal sealed class Writer
{
    private readonly Connection connection;
    private readonly Thread thread;
    private ArrayBufferWriter<byte> batch = new(); // owned by the thread
    private readonly object gate = new(); // guards what follows
    private ArrayBufferWriter<byte> queued = new();
    private bool isBusy; // Bytes are queued, or the thread is writing.
    private bool isClosed;

    /// <summary>Starts the thread at once, so that a limit of threads cannot end a working connection.</summary>
    /// <exception cref="IOException">The thread cannot be started.</exception>
    public Writer(Connection connection)
    {
        this.connection = connection;
        thread = Background.Start("write", WriteQueued);
    }

    /// <summary>The reason why a write has failed. The reader reports it.</summary>
    public Exception? Failure { get; private set; }

    /// <summary>Sends bytes. isQuiet promises that the socket has room for them.</summary>
    public void Send(ReadOnlySpan<byte> bytes, bool isQuiet)
    {
        lock (gate)
        {
            if (!isBusy && isQuiet)
            {
                Write(bytes);
                return;
            }
            queued.Write(bytes);
            if (isBusy) return;
            isBusy = true;
            Monitor.PulseAll(gate);
        }
    }

    /// <summary>Ends the thread. The connection must be closed, or the thread may be stuck in a write.</summary>
    public void Stop()
    {
        lock (gate)
        {
            isClosed = true;
            Monitor.PulseAll(gate);
        }
        thread.Join();
    }

    private void WriteQueued()
    {
        while (WaitForBytes())
        {
            Thread.Yield(); // The caller that woke this thread often has more to send, and may need this processor.
            lock (gate) (batch, queued) = (queued, batch);
            Write(batch.WrittenSpan);
            batch.ResetWrittenCount();
        }
    }

    /// <summary>Returns false once the writer is stopped.</summary>
    private bool WaitForBytes()
    {
        lock (gate)
        {
            while (queued.WrittenCount == 0 && !isClosed)
            {
                isBusy = false;
                Monitor.Wait(gate);
            }
            return !isClosed;
        }
    }

    private void Write(ReadOnlySpan<byte> bytes)
    {
        try
        {
            connection.Write(bytes);
        }
        catch (Exception error) when (Connection.IsFailure(error) || error is OutOfMemoryException)
        {
            Failure ??= error;
            connection.Close(discard: true);
        }
    }
}
