#nullable enable
using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using Ticketing.Core;
using Ticketing.Settings;

namespace Ticketing.Native;

/// <summary>
/// One socket, from its dial through TLS and the handshake. All its calls block, because an asynchronous call would
/// make every later read pass through the runtime's polling thread. Dispose ends a call that blocks.
/// </summary>
internal sealed class Connection(IPEndPoint endpoint) : IDisposable
{
    private readonly Socket socket =
        new(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private readonly byte[] inbox = new byte[66 << 10]; // The longest welcome fits.
    private Stream stream = Stream.Null;
    private int received;
    private double waitingSince = Broker.Never;
    private bool isOpening = true;

    /// <summary>Since when <see cref="Open"/> has waited for the network, or Never while it is computing.</summary>
    public double WaitingSince
    {
        get => Volatile.Read(ref waitingSince);
        private set => Volatile.Write(ref waitingSince, value);
    }

    /// <summary>What to check if the handshake gets no further.</summary>
    public string Advice { get; private set; } = " (is the address right, and a server running there?)";

    /// <summary>While this is set, only the kernel ends the connection, because its end releases locks.</summary>
    public bool IsKept { get; set; }

    /// <summary>The bytes that were read and not yet consumed.</summary>
    public ReadOnlySpan<byte> Received => inbox.AsSpan(0, received);

    /// <summary>Reports whether an exception means that the connection has failed or was closed.</summary>
    public static bool IsFailure(Exception error) =>
        error is IOException or SocketException or ObjectDisposedException or AuthenticationException
            or InvalidOperationException or CryptographicException;

    /// <summary>Connects, and returns the welcome of a server that has proved itself.</summary>
    public Welcome Open(string host, TlsFiles? tls, byte[] secret, byte[] name)
    {
        try
        {
            WaitingSince = Clock.Now();
            socket.Connect(endpoint);
            WaitingSince = Broker.Never;
        }
        catch (SocketException error)
        {
            throw new IOException($"{error.SocketErrorCode}{Advice}", error);
        }
        stream = new WatchedStream(this);
        Advice = tls is null
            ? " (is it the client port? if the server speaks TLS, set TICKETING_TLS_CA)"
            : " (is it the client port? the server may want a client certificate)";
        try
        {
            byte[] binding = [];
            if (tls is not null) (stream, binding) = Tls.Authenticate(stream, host, tls);
            return ShakeHands(new Handshake(secret, name, RandomNumberGenerator.GetBytes(32), binding));
        }
        catch (Exception error) when (tls is not null && Tls.Explain(error) is { } explained)
        {
            throw explained;
        }
    }

    /// <summary>Waits for more bytes.</summary>
    public void Read()
    {
        var count = stream.Read(inbox.AsSpan(received));
        if (count == 0) throw new IOException($"closed by the server{Advice}");
        received += count;
    }

    public void Consume(int count)
    {
        Received[count..].CopyTo(inbox);
        received -= count;
    }

    public void Write(ReadOnlySpan<byte> bytes) => stream.Write(bytes);

    /// <summary>Closes the socket. With discard, the kernel drops what it has not sent yet.</summary>
    public void Close(bool discard)
    {
        if (IsKept) return;
        try
        {
            if (discard) socket.LingerState = new LingerOption(enable: true, seconds: 0);
            else socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception error) when (IsFailure(error))
        {
            // The socket is not connected.
        }
        socket.Dispose();
    }

    public void Dispose()
    {
        Close(discard: false);
        stream.Dispose();
    }

    private Welcome ShakeHands(Handshake handshake)
    {
        int length;
        while ((length = handshake.ReadGreeting(Received)) == 0) Read();
        Consume(length);
        Advice = "";
        Write(handshake.Hello());
        Welcome? welcome;
        while ((welcome = handshake.ReadWelcome(Received, out length)) is null) Read();
        Consume(length);
        isOpening = false;
        return welcome;
    }

    /// <summary>Keeps <see cref="WaitingSince"/> up to date, also for the reads that TLS makes.</summary>
    private sealed class WatchedStream(Connection owner) : NetworkStream(owner.socket)
    {
        public override int Read(Span<byte> buffer)
        {
            if (owner.isOpening) owner.WaitingSince = Clock.Now();
            var count = Socket.Receive(buffer);
            owner.WaitingSince = Broker.Never;
            return count;
        }

        // For a subclass, NetworkStream would first copy the bytes into an array. A blocking Send takes all of them.
        public override void Write(ReadOnlySpan<byte> buffer) => Socket.Send(buffer);
    }
}
