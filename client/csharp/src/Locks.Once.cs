#nullable enable
using System.Diagnostics;
using Ticketing.Native;

namespace Ticketing;

// Scheduled jobs. They are built from locks and leads.
public sealed partial class Locks
{
    /// <inheritdoc/>
    public async Task<bool> OnceAsync(string name, OnceOptions options, Func<OnceRun, CancellationToken, Task> job,
        CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(job);
        var call = new OnceCall(this, name, options, job, cancellation);
        try
        {
            return await call.TakeStepsAsync().ConfigureAwait(false);
        }
        finally
        {
            await call.MaybeGiveBackAsync().ConfigureAwait(false);
        }
    }

    /// <summary>One call of <see cref="OnceAsync"/>. It takes the steps of "The rule of once".</summary>
    private sealed class OnceCall(Locks locks, string name, OnceOptions options,
        Func<OnceRun, CancellationToken, Task> job, CancellationToken cancellation)
    {
        /// <summary>
        /// The lock has the round's key, so the lead needs another.
        /// </summary>
        private const string RoundLeadSuffix = "#lead.1";

        private static readonly TimeSpan DefaultWindow = TimeSpan.FromSeconds(50);
        private static readonly TimeSpan LeadLease = TimeSpan.FromSeconds(30);
        private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(25);

        private readonly Round round = Round.Select(name, options, DateTimeOffset.UtcNow);
        private TimeSpan window = options.Window ?? DefaultWindow;
        private Lock? roundLock;
        private Lock? roundLead;
        private bool keepsRound; // The round stays taken when the call ends.

        /// <summary>How long one step keeps asking.</summary>
        private double PatienceMs => window.TotalMilliseconds / 4;

        public async Task<bool> TakeStepsAsync()
        {
            var held = await LockRoundAsync().ConfigureAwait(false);
            if (held is null) return false;

            roundLead = await RetryAsync(LeadOfRound).ConfigureAwait(false);
            if (roundLead is null) return false;

            if (!options.NoOverlap)
            {
                await RunJobAsync(held, nameLead: null, cancellation).ConfigureAwait(false);
                return true;
            }
            var nameLead = await RetryAsync(() => LeadOf(name)).ConfigureAwait(false);
            if (nameLead is null) // An earlier run has not finished, so all instances are to skip this round.
            {
                Leave(held);
                keepsRound = true;
                var warning = $"the job {Messages.Escape(name)} was skipped, because an earlier run has not finished";
                locks.log.Add(TraceLevel.Warning, warning);
                locks.log.Flush(); // A program that cron has started ends now.
                return false;
            }
            await RunAloneAsync(held, nameLead).ConfigureAwait(false);
            return true;
        }

        /// <summary>
        /// Releases the round unless it is to stay taken. The lead goes first: otherwise the next instance could lock
        /// the key, find the lead still held, and skip the run.
        /// </summary>
        public async Task MaybeGiveBackAsync()
        {
            if (keepsRound) return;
            foreach (var held in new[] { roundLead, roundLock }.OfType<Lock>())
            {
                // What cannot be released ends with its lease.
                await held.ReleaseAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        private static Terms LeadOf(string key) =>
            Terms.OfLead(key, wait: TimeSpan.Zero, LeadLease) with { IsDefaultLease = true };

        private static bool IsTemporary(LockException error) =>
            error is not MisconfiguredException && error.Outcome is Outcome.Timeout or Outcome.Busy or Outcome.Unknown;

        private static void Leave(Lock held)
        {
            try
            {
                held.LeaveToLease();
            }
            catch (LockException error) when (error.Outcome == Outcome.NotHeld)
            {
                // The window is over, but the lead of the round still protects it.
            }
        }

        private Terms LeadOfRound() => LeadOf(round.Key + RoundLeadSuffix) with
        {
            Limit = round.LimitAt(DateTimeOffset.UtcNow),
            HoldsRound = true,
        };

        /// <summary>Locks the round's key for the window. Returns null if another client holds it.</summary>
        private async Task<Lock?> LockRoundAsync()
        {
            var began = Clock.Now();
            var terms = Terms.OfLock(round.Key, wait: TimeSpan.Zero, window);
            terms = terms with { IsDefaultLease = options.Window is null, HoldsRound = true };
            roundLock = await RetryAsync(() => terms).ConfigureAwait(false);
            if (roundLock is null) return null;
            if (terms.IsDefaultLease) window = roundLock.Left;
            if (Clock.Now() - began <= PatienceMs) return roundLock;
            ThrowIfStopped();
            // The window of another instance may have ended unnoticed in the meantime.
            throw NotRun(Outcome.Busy, "the round was not granted within a quarter of the window");
        }

        private async Task RunAloneAsync(Lock held, Lock nameLead)
        {
            // The release of the lead is awaited also after a failure, because it goes before that of the round.
            await using var release = nameLead.ConfigureAwait(false);
            ThrowIfLost(nameLead);
            Task Work(Lock lead, CancellationToken stop) => RunJobAsync(held, lead, stop);
            await locks.Run<object>(() => Task.FromResult(nameLead), Work, cancellation).ConfigureAwait(false);
        }

        private async Task RunJobAsync(Lock held, Lock? nameLead, CancellationToken stop)
        {
            Leave(held);
            ThrowIfStopped();
            if (nameLead is not null) ThrowIfLost(nameLead);
            // After a pause of the process, another instance may have run this round.
            if (held.Left == TimeSpan.Zero && roundLead!.Left == TimeSpan.Zero)
            {
                throw NotRun(Outcome.Busy, "the window ended before the job could start");
            }
            keepsRound = !options.ReleaseOnFailure;
            var run = new OnceRun(name, round.Start, (nameLead ?? held).Token);
            await locks.Finish(job(run, stop)).ConfigureAwait(false);
            keepsRound = true;
        }

        /// <summary>
        /// Repeats the attempt of one step until it is granted or the patience is over. Returns null if a refusal
        /// proves that another client holds the key.
        /// </summary>
        private async Task<Lock?> RetryAsync(Func<Terms> nextTerms)
        {
            var giveUpAt = Clock.Now() + PatienceMs;
            var isInDoubt = false; // The holder may be an earlier attempt of this call.
            LockException? lostAnswer = null;
            while (true)
            {
                var terms = nextTerms();
                try
                {
                    return await locks.TakeAsync(terms, cancellation, mayHaveExpired: true).ConfigureAwait(false);
                }
                catch (LockException error) when (IsTemporary(error))
                {
                    if (!isInDoubt && error.Outcome == Outcome.Timeout && error.Left > TimeSpan.Zero) return null;
                    if (error.Outcome == Outcome.Unknown) lostAnswer = error;
                    isInDoubt |= lostAnswer is not null || (error.Outcome == Outcome.Busy && terms.Leads);
                    await Task.Delay(RetryPause, cancellation).ConfigureAwait(false);
                    if (Clock.Now() < giveUpAt) continue;
                    if (lostAnswer is not null) throw NotRun(Outcome.Unknown, lostAnswer.Message, lostAnswer);
                    // The outcome is never Timeout, which would say that another instance has the round.
                    var held = "its key is held, but perhaps not by another instance";
                    throw NotRun(Outcome.Busy, error.Outcome == Outcome.Timeout ? held : error.Message, error);
                }
            }
        }

        private void ThrowIfStopped()
        {
            cancellation.ThrowIfCancellationRequested();
            lock (locks.mutex) ObjectDisposedException.ThrowIf(locks.disposed, locks);
        }

        private void ThrowIfLost(Lock nameLead)
        {
            if (nameLead.Left == TimeSpan.Zero) throw NotRun(Outcome.Busy, "the lead of its name was lost too early");
        }

        private LockException NotRun(Outcome outcome, string reason, LockException? cause = null)
        {
            var message = $"{Messages.Escape(name)}: the job was not run here, and perhaps on no instance: {reason}";
            return new LockException(outcome, message, cause?.Left ?? TimeSpan.Zero, cause);
        }
    }
}
