#nullable enable
using System.Diagnostics;
using Ticketing.Native;

namespace Ticketing;

// Programs name the type as Locks.Lock, so it is nested.
public sealed partial class Locks
{
    /// <summary>A lock or a lead that is held.</summary>
    public sealed class Lock : IHeldLock
    {
        private const TaskCreationOptions Asynchronously = TaskCreationOptions.RunContinuationsAsynchronously;

        internal readonly TaskCompletionSource<Lock> Acquired = new(Asynchronously);
        internal readonly Terms Terms;
        internal Claim Claim = null!; // Transport.Start sets it.
        private readonly TaskCompletionSource<Ending> released = new(Asynchronously);
        private readonly object mutex;
        private Locks? owner; // keeps the transport running, until the lock is over
        private LinkedListNode<Lock>? place; // among the held locks of the owner
        private CancellationTokenSource? ended; // made when the program first asks for its token
        private TimeSpan grantedAt, lasts; // Both count as Claim.Passed does.
        private string? reason; // why it ended before the release
        private bool granted, unwanted;
        private bool late; // The release was asked for after the deadline.
        private bool lost; // It ended before the release.
        private bool isLeft; // It is left to its lease.
        private bool detached; // It is left to its lease, and its transport has ended.

        internal Lock(Locks owner, Terms terms)
        {
            this.owner = owner;
            mutex = owner.mutex;
            Terms = terms;
        }

        /// <summary>The key that is locked.</summary>
        public string Key => Terms.Key;

        /// <summary>The fencing token: larger than that of any lock before.</summary>
        public ulong Token { get; private set; }

        /// <summary>The fencing token as a <c>long</c>, which database drivers bind to a BIGINT.</summary>
        /// <exception cref="OverflowException">The token is above <see cref="long.MaxValue"/>.</exception>
        public long TokenAsLong => checked((long)Token);

        /// <summary>Is cancelled if the lease ends before the release. Hand it to the work.</summary>
        public CancellationToken Ended
        {
            get
            {
                bool over;
                lock (mutex)
                {
                    over = !StillHeld() && lost;
                    if (ended == null)
                    {
                        ended = new CancellationTokenSource();
                        if (over) ended.Cancel();
                        else if (detached && !unwanted) ended.CancelAfter(Left);
                    }
                }
                // Another thread cancels it, and sets the flag before it runs any callback.
                if (over) SpinWait.SpinUntil(() => ended.IsCancellationRequested);
                return ended.Token;
            }
        }

        /// <summary>For how long the lock is still held.</summary>
        public TimeSpan Left
        {
            get
            {
                lock (mutex)
                {
                    var left = UntilEnd;
                    return StillHeld() ? left : TimeSpan.Zero;
                }
            }
        }

        internal bool IsGranted => granted;

        /// <summary>Completes when the lock is released or lost, or its client is disposed.</summary>
        internal Task WhenOver => released.Task;

        internal bool IsLeftToLease
        {
            get { lock (mutex) return isLeft; }
        }

        private TimeSpan UntilEnd
        {
            get { lock (mutex) return lasts - Claim.Passed; }
        }

        /// <summary>Gives the lock back, and waits for the answer.</summary>
        /// <exception cref="LockException">NotHeld: the lease had ended before. Unconfirmed: no server answered
        /// for 5 s.</exception>
        public async Task ReleaseAsync()
        {
            RunUninterrupted(GiveBack);
            Check(await released.Task.ConfigureAwait(false));
        }

        /// <summary>Gives the lock back, as <see cref="ReleaseAsync"/> does.</summary>
        public void Release()
        {
            RunUninterrupted(GiveBack);
            Check(released.Task.GetAwaiter().GetResult());
        }

        /// <summary>
        /// Gives the lock back, and does not wait for the answer. It does not tell whether the lease had ended:
        /// <see cref="Release"/> and <see cref="RunAsync{T}"/> do.
        /// </summary>
        public void Dispose() => RunUninterrupted(() =>
        {
            if (!isLeft) GiveBack();
        });

        /// <summary>
        /// Gives the lock back, and waits for the answer. Like <see cref="Dispose"/>, it never throws, because that
        /// would hide an exception of the block. <see cref="ReleaseAsync"/> tells whether the lease had ended.
        /// </summary>
        public ValueTask DisposeAsync()
        {
            Dispose();
            return IsLeftToLease ? ValueTask.CompletedTask : new ValueTask(released.Task);
        }

        /// <summary>
        /// Keeps the lock until its lease ends. The end of a block, of the client or of the program then does not
        /// release it, and a lead is no longer extended. <see cref="Release"/> still releases it.
        /// </summary>
        /// <exception cref="LockException">NotHeld: the lock has already ended.</exception>
        public void LeaveToLease()
        {
            lock (mutex)
            {
                if (!StillHeld())
                {
                    throw new LockException(Outcome.NotHeld,
                        Messages.Escape(Key) + ": it has ended, so it cannot be left to its lease");
                }
                if (!isLeft) Claim.Leave();
            }
        }

        /// <summary>Keeps the lock until its lease ends, as <see cref="LeaveToLease"/> does.</summary>
        public Task LeaveToLeaseAsync()
        {
            try
            {
                LeaveToLease();
                return Task.CompletedTask;
            }
            catch (LockException error)
            {
                return Task.FromException(error);
            }
        }

        /// <inheritdoc cref="IRoundClaim.KeepAtClose"/>
        internal void KeepAtClose(bool alsoAtExit)
        {
            lock (mutex)
            {
                if (StillHeld()) ((IRoundClaim)Claim).KeepAtClose(alsoAtExit);
            }
        }

        /// <summary>Turns the lead of a round into a mark. Returns why that has failed, or null.</summary>
        internal async Task<string?> MarkAsync(TimeSpan lease)
        {
            RunUninterrupted(() => ((IRoundClaim)Claim).Mark(lease));
            var ending = await released.Task.ConfigureAwait(false);
            return ending == Ending.Marked ? null : reason ?? "its lease had ended";
        }

        /// <summary>Withdraws the request, or gives back its grant, because the call that waited has failed.</summary>
        internal void Abandon() => RunUninterrupted(() =>
        {
            if (Acquired.TrySetCanceled()) Withdraw();
            else if (granted) GiveBack();
        });

        /// <summary>
        /// Takes the mutex for a step that ends the lock. Thread.Interrupt can end the wait for a mutex, and the lead
        /// would then be extended for ever. So the interrupt is put off until after the step.
        /// </summary>
        private void RunUninterrupted(Action step)
        {
            try
            {
                lock (mutex) step();
            }
            catch (ThreadInterruptedException)
            {
                RunUninterrupted(step);
                Thread.CurrentThread.Interrupt();
            }
        }

        private void Withdraw()
        {
            unwanted = true;
            owner = null;
            Claim.Cancel();
        }

        private void GiveBack()
        {
            if (unwanted) return;
            var held = StillHeld();
            unwanted = true;
            if (!held) late = UntilEnd <= TimeSpan.Zero;
            else if (detached) OnEnded(Ending.Unconfirmed);
            else Claim.Release();
            if (!held && Terms.Leads && !isLeft) Claim.Release(); // The work of a lost lead has now stopped.
            else if (late) Claim.ReleaseLate();
        }

        private void Check(Ending ending)
        {
            if (ending == Ending.Released) return;
            if (late || ending != Ending.Unconfirmed) throw NotHeld(null);
            throw new LockException(Outcome.Unconfirmed,
                Messages.Escape(Key) + ": the release is not confirmed; the lease ends the lock");
        }

        /// <summary>Starts no work if the deadline passed while the caller was paused, or had no thread.</summary>
        internal Lock OrThrowIfExpired()
        {
            lock (mutex)
            {
                if (StillHeld() || UntilEnd > TimeSpan.Zero) return this;
                throw new LockException(Outcome.NotHeld,
                    Messages.Escape(Key) + ": " + (reason ?? "the lease ended before the work could begin"));
            }
        }

        /// <summary>Says why the lock has ended. Only for a lock that has.</summary>
        internal LockException NotHeld(Exception? cause)
        {
            var usualReason = lost || late
                ? "the lease ended before the release"
                : "the lease ended, or the lock was released before, perhaps by force";
            var why = reason ?? usualReason;
            return new LockException(Outcome.NotHeld, Messages.Escape(Key) + ": " + why, cause: cause);
        }

        /// <summary>Ends a lock that is past its deadline. Returns whether it lasts. The mutex is held.</summary>
        private bool StillHeld()
        {
            if (unwanted || released.Task.IsCompleted) return false;
            if (UntilEnd > TimeSpan.Zero) return true;
            OnEnded(Ending.NotHeld);
            if (!isLeft) Claim.Expire();
            return false;
        }

        /// <summary>Ends the wait when the caller cancels. A grant that crosses that is given back.</summary>
        internal CancellationTokenRegistration AbandonOn(CancellationToken cancellation)
        {
            if (!cancellation.CanBeCanceled) return default;
            return cancellation.Register(() =>
            {
                lock (mutex)
                {
                    if (Acquired.TrySetCanceled(cancellation)) Withdraw();
                }
            });
        }

        // The transport calls the following methods, under the mutex.

        internal void OnGranted(ulong token, TimeSpan deadline)
        {
            granted = true;
            Token = token;
            lasts = deadline;
            if (Terms.Limit != null) grantedAt = Claim.Passed;
            if (Acquired.TrySetResult(this)) place = owner?.heldLocks.AddLast(this);
            else Claim.Release();
        }

        internal void OnRefused(LockException refusal)
        {
            const int MaxSearched = 256; // Without a bound, many timeouts would take quadratic time.
            if (refusal.Outcome == Outcome.Timeout && owner != null
                && owner.heldLocks.Take(MaxSearched).Any(IsBlockedBy))
            {
                var message = Messages.Escape(Key)
                    + ": the key is held in this process, probably by another thread or task "
                    + "(if this call is nested in the holder's work: "
                    + "this client holds the key itself, and locks are not reentrant)";
                refusal = new LockException(Outcome.Timeout, message, refusal.Left);
            }
            var isTooLong = refusal.Message.Contains("invalid_lease: ");
            if (refusal.Outcome == Outcome.Invalid && isTooLong && !Terms.Leads)
                refusal = new LockException(Outcome.Invalid, refusal.Message + Limits.AdviceToLead);
            owner = null;
            Acquired.TrySetException(refusal);
        }

        private bool IsBlockedBy(Lock other)
        {
            return other.Key == Key && !other.unwanted && other.UntilEnd > TimeSpan.Zero;
        }

        private void LeaveOwner()
        {
            place?.List?.Remove(place);
            owner = null;
        }

        internal void OnDeadlineMoved(TimeSpan deadline)
        {
            if (StillHeld()) lasts = deadline;
        }

        internal void OnLeft() => isLeft = true;

        internal void OnEnded(Ending ending, string? why = null)
        {
            if (released.Task.IsCompleted) return;
            var log = owner?.log;
            LeaveOwner();
            lost = !unwanted;
            var atLimit = lost && ending == Ending.NotHeld && HasReachedLimit();
            reason = atLimit ? "the lead has reached its limit" : why;
            released.SetResult(ending);
            if (!lost || Terms.HoldsRound) return; // A lost round is reported when its mark is missing.
            if (ending != Ending.Disposed && !isLeft)
                log?.Add(TraceLevel.Warning, (Terms.Leads ? "lost the lead of " : "") + NotHeld(null).Message);
            if (ended == null) return;
            // In a thread of its own, for all of the pool may wait for locks.
            var cancel = new Task(ended.Cancel); // A task keeps the exception of a callback from ending the program.
            if (!Background.TryRun("end", () => cancel.RunSynchronously(TaskScheduler.Default))) ended.CancelAsync();
        }

        // The deadline has passed, and it was the limit. The transport counts that from a slightly earlier moment.
        private bool HasReachedLimit()
        {
            return UntilEnd <= TimeSpan.Zero && lasts - grantedAt + TimeSpan.FromMilliseconds(100) >= Terms.Limit;
        }

        /// <summary>Ends the lock or its wait, unless a release awaits its answer.</summary>
        internal void OnClosed()
        {
            if (!granted)
                OnRefused(new LockException(Outcome.Busy, Messages.Escape(Key) + ": these Locks were disposed"));
            else if (!unwanted && !TryDetach())
                OnEnded(Ending.Disposed, "the Locks were disposed before the release");
        }

        /// <summary>Lets a lock that is left to its lease outlast its transport. Returns whether it does.</summary>
        private bool TryDetach()
        {
            if (!isLeft || !StillHeld()) return false;
            detached = true;
            LeaveOwner();
            ended?.CancelAfter(Left);
            return true;
        }
    }
}
