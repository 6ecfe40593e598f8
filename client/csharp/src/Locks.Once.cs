#nullable enable
using System.Diagnostics;
using Ticketing.Native;

namespace Ticketing;

// Scheduled jobs. They are built from leads.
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
            await call.EndRoundAsync().ConfigureAwait(false);
        }
    }

    /// <summary>One call of <see cref="OnceAsync"/>. It takes the steps of "The rule of once".</summary>
    private sealed class OnceCall(Locks locks, string name, OnceOptions options,
        Func<OnceRun, CancellationToken, Task> job, CancellationToken cancellation)
    {
        private static readonly TimeSpan DefaultWindow = TimeSpan.FromSeconds(50);
        private static readonly TimeSpan LeadLease = TimeSpan.FromSeconds(30);
        private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(25);

        private readonly Round round = Round.Select(name, options, DateTimeOffset.UtcNow);
        private TimeSpan window = options.Window ?? DefaultWindow;
        private Lock? roundLead;
        private bool isDone; // The round is marked as done when the call ends. Otherwise it is given back.

        /// <summary>How long one step keeps asking.</summary>
        private double PatienceMs => window.TotalMilliseconds / 4;

        public async Task<bool> TakeStepsAsync()
        {
            var held = await LeadRoundAsync().ConfigureAwait(false);
            if (held is null) return false;

            if (!options.NoOverlap)
            {
                await RunJobAsync(held, nameLead: null, cancellation).ConfigureAwait(false);
                return true;
            }
            var terms = Terms.OfLead(name, wait: TimeSpan.Zero, LeadLease) with { IsDefaultLease = true };
            var nameLead = await RetryAsync(terms).ConfigureAwait(false);
            if (nameLead is null) // An earlier run has not finished, so all instances are to skip this round.
            {
                held.KeepAtClose();
                isDone = true;
                Warn($"the job {Messages.Escape(name)} was skipped, because an earlier run has not finished");
                return false;
            }
            await RunAloneAsync(held, nameLead).ConfigureAwait(false);
            return true;
        }

        /// <summary>Marks the round as done, or gives it back. If that fails, the lead ends with its lease.</summary>
        public async Task EndRoundAsync()
        {
            if (roundLead is null) return;
            if (!isDone)
            {
                await roundLead.ReleaseAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                return;
            }
            var reason = await roundLead.MarkAsync(round.MarkLease).ConfigureAwait(false);
            if (reason is null) return;
            const string NotMarked = "the round was not marked as done, so a late call may run the job again";
            Warn($"{Messages.Escape(name)}: {NotMarked}: {reason}");
        }

        private static bool IsTemporary(LockException error) =>
            error is not MisconfiguredException && error.Outcome is Outcome.Timeout or Outcome.Busy or Outcome.Unknown;

        /// <summary>Leads the round's key. Returns null if another client holds it.</summary>
        private async Task<Lock?> LeadRoundAsync()
        {
            var began = Clock.Now();
            var terms = Terms.OfLead(round.Key, wait: TimeSpan.Zero, window);
            terms = terms with { IsDefaultLease = options.Window is null, HoldsRound = true };
            if (window < Limits.ShortestLease(terms)) terms = terms with { Lease = Limits.ShortestLease(terms) };
            roundLead = await RetryAsync(terms).ConfigureAwait(false);
            if (roundLead is null) return null;
            if (terms.IsDefaultLease) window = roundLead.Left;
            if (Clock.Now() - began <= PatienceMs) return roundLead;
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
            held.KeepAtClose();
            ThrowIfStopped();
            if (nameLead is not null) ThrowIfLost(nameLead);
            // Another instance may have run this round.
            if (held.Left == TimeSpan.Zero) throw NotRun(Outcome.Busy, "the lead of its round was lost too early");
            isDone = !options.ReleaseOnFailure;
            var run = new OnceRun(name, round.Start, (nameLead ?? held).Token);
            await locks.Finish(job(run, stop)).ConfigureAwait(false);
            isDone = true;
        }

        /// <summary>
        /// Repeats the attempt of one step until it is granted or the patience is over. Returns null if a refusal
        /// proves that another client holds the key.
        /// </summary>
        private async Task<Lock?> RetryAsync(Terms terms)
        {
            var giveUpAt = Clock.Now() + PatienceMs;
            LockException? lostAnswer = null; // After a lost answer, the holder may be an attempt of this call.
            while (true)
            {
                try
                {
                    return await locks.TakeAsync(terms, cancellation, mayHaveExpired: true).ConfigureAwait(false);
                }
                catch (LockException error) when (IsTemporary(error))
                {
                    var showsHolder = error.Outcome == Outcome.Timeout && error.Left > TimeSpan.Zero;
                    if (showsHolder && lostAnswer is null) return null;
                    if (error.Outcome == Outcome.Unknown) lostAnswer = error;
                    await Task.Delay(RetryPause, cancellation).ConfigureAwait(false);
                    if (Clock.Now() < giveUpAt) continue;
                    if (lostAnswer is not null) throw NotRun(Outcome.Unknown, lostAnswer.Message, lostAnswer);
                    // The outcome is never Timeout, which would say that another instance has the round.
                    var held = "its key is held, but perhaps not by another instance";
                    throw NotRun(Outcome.Busy, error.Outcome == Outcome.Timeout ? held : error.Message, error);
                }
            }
        }

        private void Warn(string warning)
        {
            locks.log.Add(TraceLevel.Warning, warning);
            locks.log.Flush(); // A program that cron has started ends now.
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
