using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Ticketing.Core;
using Ticketing.Native;
using Ticketing.Settings;

namespace Ticketing.Tests;

/// <summary>What the client does while it has no connection, or loses one.</summary>
static class BrokerTests
{
    public static void AStandbyGivesUpOnlyIfEveryNodeRefusesIt()
    {
        foreach (var second in new[] { new IOException("it is down"), new AuthException("expired") })
        {
            var world = new World("a:1", "b:1");
            var terms = new CallTerms("standby", Broker.Never, 30_000, 30_000) { IsLead = true };
            new Lead(world.Broker, terms, limitMs: Broker.Never, world).Start(world.Now);
            world.Pass(700_000, () =>
            {
                while (world.Broker.Dials.TryDequeue(out var peer))
                {
                    var error = peer.Address == "a:1" ? new AuthException("expired") : second;
                    world.Broker.Routing.Failed(peer, error, world.Now);
                }
            });
            Equal(second is AuthException, world.Refusal is not null);
        }
    }

    public static void OnlyADefaultAddressThatCannotBeReachedNamesTheVariable()
    {
        const string Hint = "; that is the default, because TICKETING_ADDRS is not set";
        Equal($"127.0.0.1:5225: down{Hint}", ObstaclesAfter(new IOException("down"), ""));
        True(!ObstaclesAfter(new IOException("down"), "127.0.0.1").Contains(Hint));
        True(!ObstaclesAfter(new AuthException("no"), "").Contains(Hint));

        static string ObstaclesAfter(Exception error, string addresses)
        {
            var settings = new Dictionary<string, string> { [Variables.Addrs] = addresses };
            var config = new Config(new Variables(settings, settings));
            var broker = new Broker(config.Addresses, new SecureRandom(), (_, _) => { }, config.HasDefaultAddress);
            broker.Sweep(0, lateMs: 0);
            broker.Routing.Failed(broker.Dials.Dequeue(), error, 0);
            return broker.Routing.Obstacles();
        }
    }

    public static void ARecoveringServerIsExplained()
    {
        var reply = new Reply(Op.Busy, Code: 7, Ms: 243_500, Owner: 1, Token: 0, Text: "");
        Contains("says why (retry after 243.5 s)", reply.Reason);
    }

    public static void ClonesOfOneSnapshotHaveTheirOwnOwners()
    {
        True(OwnerAt(1000) != OwnerAt(1000.00001));

        static ulong OwnerAt(double now)
        {
            var broker = new Broker(["a:1"], new FixedRandom(), (_, _) => { });
            broker.Sweep(0, lateMs: 0);
            broker.Routing.Connected(broker.Dials.Dequeue(), new(true, 100, "d", ""), false, 0).TakeFeatures(0);
            var call = broker.Acquires.Start(new CallTerms("k", 0, 30_000, 30_000), new World(), now);
            broker.Dispatch(now);
            return call.Attempt.Owner;
        }
    }

    public static void ANewClusterLeaderIsLogged()
    {
        var log = new List<string>();
        var broker = new Broker(["a:1", "b:1"], new SecureRandom(), (_, line) => log.Add(line));
        broker.Sweep(0, lateMs: 0);
        var sessions = broker.Dials.Select(peer => broker.Routing.Connected(peer, new(true, 100, "d", ""), false, 0));
        broker.EndSession(sessions.ToList()[0], new IOException("killed"), 1);
        True(log.Contains("the cluster leader is b:1"));
    }

    public static void ASearchForTheLeaderLogsOnlyItsFirstConnection()
    {
        var log = new List<(TraceLevel Level, string Text)>();
        var broker = new Broker(["a:1"], new SecureRandom(), (level, text) => log.Add((level, text)));
        for (var now = 0.0; now < 5000; now = Math.Max(now, broker.SweepAt))
        {
            broker.Sweep(now, lateMs: 0);
            if (broker.Dials.TryDequeue(out var peer) && peer.Address == "a:1")
                broker.Routing.Connected(peer, new(false, 100, "d", "hidden:1"), false, now);
        }
        Equal(5, log.Count(line => line.Text == "connected to a:1"));
        log.RemoveAll(line => line.Level == TraceLevel.Verbose);
        Equal(2, log.Count);
        Contains("hidden:1 is said to lead", log[1].Text);
    }

    public static void TheWorkOfAFirstDialDoesNotFailACall()
    {
        foreach (var waitMs in new[] { 0, 100, 1000 })
        {
            var world = new World("a:1");
            world.Broker.Acquires.Start(new CallTerms("k", waitMs, 30_000, 30_000), world, world.Now);
            world.Pass(100);
            var peer = world.Broker.Dials.Dequeue();
            world.Pass(3000, () => world.Broker.Routing.Worked(peer, world.Now));
            world.Pass(800);
            True(world.Refusal is null);
            world.Pass(400); // The server has had its second.
            Equal(Outcome.Busy, world.Refusal?.Outcome);
        }
    }

    public static async Task ADialOfASilentServerCountsAsWaiting()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        foreach (var usesTls in new[] { "no", "yes" })
        {
            var config = VectorTests.ConfigOf(new() { [Variables.TlsInsecure] = usesTls });
            var dialer = new Dialer(listener.LocalEndpoint.ToString(), config);
            Equal(Broker.Never, dialer.WaitingSince());
            var dial = Task.Run(dialer.Dial);
            Eventually(() => Clock.Now() - dialer.WaitingSince() > 200);
            dialer.Cancel();
            await ThrowsAsync<IOException>(() => dial);
        }
    }

    sealed class FixedRandom : IRandom
    {
        public ulong NextOwner() => 7;

        public double NextFraction() => 0;
    }

    /// <summary>A broker on a simulated clock, and a caller that is never granted anything.</summary>
    sealed class World(params string[] addresses) : ICaller, ILeadListener
    {
        public Broker Broker { get; } = new(addresses, new SecureRandom(), (_, _) => { });

        public double Now { get; private set; }

        public LockException Refusal { get; private set; }

        public void Pass(double ms, Action eachStep = null)
        {
            for (var end = Now + ms; Now < end; Now += 100)
            {
                eachStep?.Invoke();
                if (Now >= Broker.SweepAt) Broker.Sweep(Now, lateMs: 0);
                while (Broker.Results.TryDequeue(out var result)) result.Deliver(Now);
            }
        }

        public void Refused(LockException error) => Refusal = error;

        public void Refused(LockException error, double now) => Refusal = error;

        public void Granted(Grant grant, double now) => throw new InvalidOperationException();

        public void Granted(ulong token, double deadline) => throw new InvalidOperationException();

        public void Extended(double deadline) => throw new InvalidOperationException();

        public void Ended(Ending ending, string reason) => throw new InvalidOperationException();
    }
}
