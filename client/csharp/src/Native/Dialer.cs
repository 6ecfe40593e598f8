#nullable enable
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Ticketing.Core;
using Ticketing.Settings;

namespace Ticketing.Native;

/// <summary>A connection to a node that has proved itself.</summary>
internal sealed record Dialed(Connection Connection, Welcome Welcome, bool HasAlternatives);

/// <summary>Dials one address again and again: it looks the name up, and finds a node at one of its IPs.</summary>
internal sealed class Dialer(string address, Config config)
{
    /// <summary>A silent name server costs 5 s, and the system may ask three of them twice.</summary>
    private const double LookupMs = 30_000;

    /// <summary>How long a dial waits for a lookup if the name's last addresses are known.</summary>
    private const double LookupPatienceMs = 300;

    /// <summary>How long an IP address may be silent before the next one is tried beside it.</summary>
    private const double StaggerMs = 300;

    /// <summary>
    /// How long a handshake may wait for the network. The client's own work does not count: in the first handshake,
    /// .NET compiles code and loads libraries, which takes many seconds with a small share of a processor.
    /// </summary>
    private const double HandshakeMs = 5000;

    /// <summary>How long an attempt may take with that work.</summary>
    private const double AttemptMs = 60_000;

    /// <summary>A longer time between two looks at the attempts shows that the process stood still.</summary>
    private const double StallMs = 1000;

    private readonly (string Host, string Port) target = Addresses.Split(address);
    private readonly object gate = new(); // guards what follows, and each attempt
    private List<Attempt> attempts = []; // of the latest dial
    private IPAddress[] known = [];
    private double lookupBegan = Broker.Never;
    private Exception? lookupError;
    private bool isLookingUp;
    private bool isCancelled;

    /// <summary>Prefers a node that serves or knows the cluster leader. Throws IOException if none answers.</summary>
    public Dialed Dial()
    {
        Attempt? chosen;
        IPAddress[] ips;
        lock (gate)
        {
            attempts = [];
            ips = Resolve();
            chosen = Race(ips);
            foreach (var attempt in attempts.Where(attempt => attempt != chosen)) attempt.Fail("closed by this client");
        }
        foreach (var attempt in attempts)
        {
            attempt.Thread?.Join(TimeSpan.FromSeconds(1)); // It can be stuck only in the reading of a file.
            if (attempt != chosen) attempt.Connection?.Dispose();
        }
        if (chosen is { Connection: { } connection, Welcome: { } welcome })
            return new Dialed(connection, welcome, HasAlternatives: ips.Length > 1);
        throw Routing.BestOf(attempts.Select(attempt => attempt.Error)) ?? new IOException("closed by this client");
    }

    /// <summary>Returns since when the dial has only waited for the network, or Never if it is computing.</summary>
    public double WaitingSince()
    {
        lock (gate)
        {
            if (attempts.Count == 0) return isLookingUp ? lookupBegan : Broker.Never;
            var running = attempts.FindAll(attempt => attempt.IsRunning);
            if (running.Count == 0) return Broker.Never;
            return running.Max(attempt => attempt.Connection?.WaitingSince ?? Broker.Never);
        }
    }

    /// <summary>Ends the dial that is under way, and every later one.</summary>
    public void Cancel()
    {
        lock (gate)
        {
            isCancelled = true;
            Monitor.PulseAll(gate);
        }
    }

    /// <summary>Returns the IPs in random order. If the lookup is slow or fails, the last ones serve.</summary>
    private IPAddress[] Resolve()
    {
        if (Addresses.IsIP(target.Host) && IPAddress.TryParse(target.Host, out var ip))
            return [ip.IsIPv4MappedToIPv6 ? ip.MapToIPv4() : ip];
        if (!isLookingUp) Background.Start("lookup", LookUp);
        isLookingUp = true;
        var giveUpAt = Clock.Now() + (known.Length > 0 ? LookupPatienceMs : LookupMs);
        while (isLookingUp && !isCancelled && Clock.Now() < giveUpAt) Monitor.Wait(gate, Clock.WaitFor(giveUpAt));
        if (known.Length == 0)
        {
            var reason = lookupError?.Message ?? "no answer";
            throw new IOException($"the name cannot be looked up: {reason} (is the address right?)", lookupError);
        }
        return [.. known.OrderBy(_ => Random.Shared.Next())];
    }

    private void LookUp()
    {
        IPAddress[] found = [];
        Exception? failure = null;
        lock (gate) lookupBegan = Clock.Now();
        try
        {
            found = [.. Dns.GetHostAddresses(target.Host).Distinct()];
        }
        catch (Exception error) when (error is SocketException or ArgumentException or OutOfMemoryException)
        {
            failure = error;
        }
        lock (gate)
        {
            if (found.Length > 0) known = found;
            lookupError = failure;
            isLookingUp = false;
            Monitor.PulseAll(gate);
        }
    }

    private Attempt? Race(IPAddress[] ips)
    {
        var nextAt = Broker.LongAgo;
        var now = Clock.Now();
        while (!isCancelled)
        {
            var before = now;
            now = Clock.Now();
            foreach (var running in attempts.Where(attempt => attempt.IsRunning))
                running.Pass(Math.Min(now - before, StallMs), now);
            var best = attempts.Find(attempt => attempt.Welcome is { Serves: true } or { Leader: not "" });
            if (best is not null) return best;

            var mayGoOn = now >= nextAt || !attempts[^1].IsRunning;
            var any = attempts.Find(attempt => attempt.Welcome is not null);
            if (mayGoOn && attempts.Count < ips.Length)
            {
                var port = int.Parse(target.Port, CultureInfo.InvariantCulture);
                var attempt = new Attempt(new IPEndPoint(ips[attempts.Count], port));
                attempts.Add(attempt);
                Start(attempt);
                nextAt = now + StaggerMs;
            }
            else if (!attempts.Exists(attempt => attempt.IsRunning) || (any is not null && now >= nextAt))
            {
                return any;
            }
            Monitor.Wait(gate, Clock.WaitFor(now < nextAt ? nextAt : now + StaggerMs));
        }
        return null;
    }

    private void Start(Attempt attempt)
    {
        try
        {
            attempt.Thread = Background.Start("dial", () => Run(attempt));
        }
        catch (IOException error)
        {
            attempt.Error = error;
        }
    }

    private void Run(Attempt attempt)
    {
        Welcome? welcome = null;
        Exception? failure = null;
        try
        {
            welcome = LogIn(attempt);
        }
        catch (Exception error) // TLS throws many types, and an exception in this thread would end the program.
        {
            failure = error as IOException ?? new IOException(error.Message, error);
        }
        lock (gate)
        {
            if (attempt.IsRunning) (attempt.Welcome, attempt.Error) = (welcome, failure);
            Monitor.PulseAll(gate);
        }
    }

    private Welcome LogIn(Attempt attempt)
    {
        var secret = config.ReadSecret();
        var tls = config.ReadTls();
        while (true)
        {
            var began = Clock.Now();
            try
            {
                return Open(attempt, tls, secret.Clean);
            }
            catch (AuthException error) when (error.IsSecretRefused)
            {
                throw new AuthException($"{error.Reason}; {secret.AdviceOnRefusal()}");
            }
            catch (Exception error) when (error is not AuthException && Clock.Now() - began >= HandshakeMs)
            {
                // The server allows a handshake only that time, whoever uses it up. The next one has less work to do.
            }
        }
    }

    private Welcome Open(Attempt attempt, TlsFiles? tls, byte[] secret)
    {
        Connection connection;
        lock (gate)
        {
            if (attempt.Error is not null) throw new IOException("closed by this client");
            attempt.Connection?.Dispose();
            attempt.Connection = connection = new Connection(attempt.Endpoint);
        }
        return connection.Open(target.Host, tls, secret, config.Name);
    }

    /// <summary>The dial of one IP address.</summary>
    private sealed class Attempt(IPEndPoint endpoint)
    {
        private readonly double giveUpAt = Clock.Now() + AttemptMs;
        private double waitedMs;

        public IPEndPoint Endpoint => endpoint;

        public Thread? Thread { get; set; }

        public Connection? Connection { get; set; }

        public Welcome? Welcome { get; set; }

        public Exception? Error { get; set; }

        public bool IsRunning => Welcome is null && Error is null;

        /// <summary>Counts the time since the last look as waiting if the attempt is waiting now.</summary>
        public void Pass(double ms, double now)
        {
            if (Connection?.WaitingSince < Broker.Never) waitedMs += ms;
            if (waitedMs >= HandshakeMs) Fail($"no answer within 5 s{Connection?.Advice}");
            else if (now >= giveUpAt) Fail("this process was too slow to connect within 60 s");
        }

        public void Fail(string reason)
        {
            Error ??= new IOException(reason);
            Connection?.Close(discard: false);
        }
    }
}
