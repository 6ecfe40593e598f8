using System.Buffers.Binary;
using Ticketing.Core;
using Ticketing.Native;

namespace Ticketing.Tests;

/// <summary>The rules of a lead that would take too long on a real clock.</summary>
static class LeadTests
{
    public static void AStandbyAsksAgainAfterTenMinutesAndTellsItsWholeAge()
    {
        var world = new World();
        for (var age = 0UL; age <= 4_200_000; age += 600_000)
        {
            var request = world.Expect('D');
            Equal((600_000U, (30_000UL << 32) | age), (request.Ms, request.LastWord));
            world.Pass(600_000);
            world.Answer('T', request.Owner);
        }
    }

    public static void AnExtensionWithoutAnAnswerIsRepeatedAndNotRecalled()
    {
        var world = new World();
        var owner = world.Expect('D').Owner;
        world.Answer('A', owner);
        world.Pass(10_000);
        world.Expect('X');
        world.Pass(10_000);
        var repeat = world.Expect('X');
        Equal((30_000U, owner), (repeat.Ms, repeat.LastWord));
        world.Answer('A', repeat.Owner);
        True(world.Deadline > 49_000 && world.Broker.Releases.HoldsAny(49_000));
    }

    public static void AStandbyGivesBackAShortLeaseThatItCannotExtend()
    {
        var world = new World();
        var owner = world.Expect('D').Owner;
        world.Pass(1000);
        world.Answer('A', owner, ms: 1000);
        var extension = world.Expect('X');
        world.Pass(3000);
        world.Answer('A', extension.Owner);
        Equal("RD", string.Concat(world.Requests.Select(request => request.Op)));
        Equal(0.0, world.Deadline);
    }

    public static void ALeadIsExtendedInThePauseOfAnExit()
    {
        var world = new World();
        world.Answer('A', world.Expect('D').Owner);
        world.Pass(9000);
        world.Broker.Exit(world.Now);
        world.Pass(1000);
        Equal("CX", string.Concat(world.Requests.Select(request => request.Op)));
    }

    public static void AMarkWithoutAnAnswerIsForgottenAfterFiveSeconds()
    {
        var world = new World();
        world.Answer('A', world.Expect('D').Owner);
        world.Lead.Mark(leaseMs: 2_073_600_000, world.Now);
        world.Pass(4999);
        Equal(2_073_600_000U, world.Expect('X').Ms);
        Contains("within 5 s", Throws<InvalidOperationException>(() => world.Pass(1)).Message);
        True(world.Broker.Leads.Count == 0 && !world.Broker.Releases.HoldsAny(world.Now));
        world.Pass(60_000);
        Equal(0, world.Requests.Count);
    }

    /// <summary>A lead with a lease of 30 s, and one node that answers pings, on a simulated clock.</summary>
    sealed class World : ILeadListener
    {
        readonly Session session;

        public World()
        {
            Broker.Sweep(Now, lateMs: 0);
            session = Broker.Routing.Connected(Broker.Dials.Dequeue(), new(true, 100, "d", ""), false, Now);
            var terms = new CallTerms("k", Broker.Never, 30_000, 30_000) { IsLead = true };
            Lead = new Lead(Broker, terms, limitMs: Broker.Never, this);
            Lead.Start(Now);
            Step();
            Step();
        }

        public Broker Broker { get; } = new(["a:1"], new SecureRandom(), (_, _) => { });

        public Lead Lead { get; }

        public Queue<(char Op, uint Ms, ulong Owner, ulong LastWord)> Requests { get; } = new();

        public double Now { get; private set; }

        public double Deadline { get; private set; }

        public (char Op, uint Ms, ulong Owner, ulong LastWord) Expect(char op)
        {
            Equal($"{op}", string.Concat(Requests.Select(request => request.Op)));
            return Requests.Dequeue();
        }

        public void Answer(char op, ulong owner, uint ms = 0)
        {
            Receive(op, owner, token: op == 'A' ? 7UL : 0, ms);
            Step();
            Step();
        }

        public void Pass(double ms)
        {
            var end = Now + ms;
            while (Now < end)
            {
                Now = Math.Min(end, Math.Max(Now + 1, Broker.SweepAt));
                Step();
            }
        }

        public void Granted(ulong token, double deadline) => Deadline = deadline;

        public void Extended(double deadline) => Deadline = deadline;

        public void Refused(LockException error) => throw error;

        public void Ended(Ending ending, string reason) => throw new InvalidOperationException(reason);

        void Step()
        {
            if (Now >= Broker.SweepAt) Broker.Sweep(Now, lateMs: 0);
            while (Broker.Results.TryDequeue(out var result)) result.Deliver(Now);
            Broker.Dispatch(Now);
            for (var rest = session.Out.Bytes; !rest.IsEmpty; rest = rest[(Wire.HeaderBytes + rest[1])..])
            {
                session.WroteAt = Now;
                var ms = BinaryPrimitives.ReadUInt32BigEndian(rest[4..]);
                var owner = BinaryPrimitives.ReadUInt64BigEndian(rest[8..]);
                if (rest[0] == 'P') Receive('P', owner, 0, ms: 0);
                else Requests.Enqueue(((char)rest[0], ms, owner, BinaryPrimitives.ReadUInt64BigEndian(rest[16..])));
            }
            session.Out.Clear();
        }

        void Receive(char op, ulong owner, ulong token, uint ms)
        {
            Span<byte> frame = stackalloc byte[Wire.HeaderBytes];
            frame[0] = (byte)op;
            BinaryPrimitives.WriteUInt32BigEndian(frame[4..], ms);
            BinaryPrimitives.WriteUInt64BigEndian(frame[8..], owner);
            BinaryPrimitives.WriteUInt64BigEndian(frame[16..], token);
            Broker.Receive(session, frame, Now);
        }
    }
}
