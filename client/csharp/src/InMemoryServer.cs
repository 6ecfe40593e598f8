#nullable enable
using Ticketing.Native;

namespace Ticketing.Testing;

/// <summary>
/// Stands in for the servers in unit tests. Its clients are real <see cref="Locks"/>, with the same queues, leases,
/// fencing tokens and errors, but they need no network and no other process. Leases run on the real clock.
/// </summary>
public sealed class InMemoryServer
{
    private readonly object mutex = new(); // All clients share it.

    // The holder of each key, and behind it the waiters.
    private readonly Dictionary<string, List<Entry>> queues = [];
    private ulong lastToken = 1UL << 53; // As with a server, the tokens do not fit an int or a double.

    /// <summary>Returns a new client. Several clients play several instances of your program.</summary>
    public Locks CreateLocks() => new(mutex, new Client(this));

    /// <summary>Reports whether a key is held: as a lock, as a lead, or as the mark of a round that is done.</summary>
    public bool IsHeld(string key)
    {
        lock (mutex) return queues.ContainsKey(key);
    }

    /// <summary>Ends the lock, lead or mark that holds a key, as if its lease had run out.</summary>
    /// <returns>Whether the key was held.</returns>
    public bool Expire(string key)
    {
        lock (mutex)
        {
            if (!queues.TryGetValue(key, out var queue)) return false;
            queue[0].End(Ending.NotHeld);
            return true;
        }
    }

    private sealed class Client(InMemoryServer server) : Transport
    {
        public bool IsClosed { get; private set; }

        internal override void Start(Locks.Lock asked)
        {
            var entry = new Entry(server, this, asked);
            asked.Claim = entry;
            entry.Enter();
        }

        internal override void Close()
        {
            IsClosed = true;
            // The waiters go first, so that none of them is granted the key of a holder that goes too.
            var own = server.queues.Values.SelectMany(queue => queue).Where(entry => entry.Client == this);
            foreach (var entry in own.Reverse().ToList()) entry.Close();
        }

        internal override void Join()
        {
            // There is no thread to wait for.
        }
    }

    /// <summary>A waiter or a holder.</summary>
    private sealed class Entry(InMemoryServer server, Client client, Locks.Lock asked) : Claim, IRoundClaim
    {
        private readonly double began = Clock.Now();
        private List<Entry> queue = [];
        private IDisposable? timer; // ends the wait, or later the lease, or extends a lead
        private TimeSpan limitAt = TimeSpan.MaxValue; // These three count as Passed does.
        private TimeSpan deadline;
        private TimeSpan leaseEnd; // It is later than the deadline if the limit comes first.
        private bool isLeft; // The end of its client does not free the key.

        public Client Client => client;

        internal override TimeSpan Passed => TimeSpan.FromMilliseconds(Clock.Now() - began);

        public void Enter()
        {
            if (!server.queues.TryAdd(asked.Key, queue)) queue = server.queues[asked.Key];
            queue.Add(this);
            if (queue.Count == 1) Grant();
            else if (asked.Terms.Wait == TimeSpan.Zero) TimeOut();
            else if (!asked.Terms.WaitsForever) After(asked.Terms.Wait, TimeOut);
        }

        public void Close()
        {
            asked.OnClosed();
            if (!isLeft) Remove();
            else if (asked.Terms.HoldsRound) After(leaseEnd - Passed, Remove);
        }

        public void End(Ending ending)
        {
            asked.OnEnded(ending);
            Remove();
        }

        void IRoundClaim.KeepAtClose(bool alsoAtExit) => isLeft = true;

        void IRoundClaim.Mark(TimeSpan lease)
        {
            if (asked.Left == TimeSpan.Zero) return;
            isLeft = true;
            leaseEnd = Passed + lease;
            After(lease, Remove);
            asked.OnEnded(Ending.Marked);
        }

        internal override void Cancel() => Remove();

        internal override void Release()
        {
            if (!client.IsClosed) End(Ending.Released);
        }

        internal override void Leave()
        {
            isLeft = true;
            After(deadline - Passed, Lapse);
            asked.OnLeft();
        }

        /// <summary>Ends a left lock for its holder. A limit does not release it, so its key may stay held.</summary>
        private void Lapse()
        {
            asked.OnEnded(Ending.NotHeld);
            After(leaseEnd - Passed, Remove);
        }

        private void Grant()
        {
            if (asked.Terms.Limit is { } limit) limitAt = Passed + limit;
            StartLease();
            asked.OnGranted(++server.lastToken, deadline);
        }

        private void StartLease()
        {
            var lease = asked.Terms.Lease;
            leaseEnd = Passed + lease;
            deadline = leaseEnd < limitAt ? leaseEnd : limitAt;
            if (asked.Terms.Leads && deadline < limitAt) After(lease / 3, Extend);
            else After(deadline - Passed, () => End(Ending.NotHeld));
        }

        private void Extend()
        {
            StartLease();
            asked.OnDeadlineMoved(deadline);
        }

        private void TimeOut()
        {
            var left = queue[0].leaseEnd - queue[0].Passed;
            Remove();
            asked.OnRefused(LockException.TimedOut(asked.Key, left > TimeSpan.Zero ? left : TimeSpan.Zero));
        }

        private void Remove()
        {
            timer?.Dispose();
            timer = null;
            var place = queue.IndexOf(this);
            if (place < 0) return;
            queue.RemoveAt(place);
            if (queue.Count == 0) server.queues.Remove(asked.Key);
            else if (place == 0) queue[0].Grant();
        }

        /// <summary>
        /// Replaces the timer. The callback of an earlier timer may already be waiting for the mutex.
        /// </summary>
        private void After(TimeSpan delay, Action action)
        {
            timer?.Dispose();
            var due = Passed + delay;
            Timer? own = null;
            timer = own = new Timer(Fire, null, (long)Math.Max(0, delay.TotalMilliseconds + 1), Timeout.Infinite);

            void Fire(object? state)
            {
                lock (server.mutex)
                {
                    if (timer != own) return;
                    if (Passed < due) After(due - Passed, action); // Timers use a coarser clock.
                    else action();
                }
            }
        }
    }
}
