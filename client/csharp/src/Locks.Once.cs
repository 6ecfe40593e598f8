#nullable enable
using System.Diagnostics;
using Ticketing.Native;

namespace Ticketing;

// Scheduled jobs. They are built from leads.
public sealed partial class Locks
{
    private readonly UnsettledRounds unsettledRounds = new();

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
        catch (Exception error) when (error is not ThreadInterruptedException) // An interrupt is a cancellation.
        {
            await call.PauseAfterFailureAsync().ConfigureAwait(false);
            throw;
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
        private const string StillTaken = "the key is still taken, probably by an earlier call on this machine " +
            "that has crashed or exited: try again when its lease has ended";

        private static readonly TimeSpan DefaultWindow = TimeSpan.FromSeconds(50);
        private static readonly TimeSpan LeadLease = TimeSpan.FromSeconds(30);
        private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(25);

        private readonly Round round = Round.Select(name, options, DateTimeOffset.UtcNow);
        private readonly double began = Clock.Now();
        private TimeSpan window = options.Window ?? DefaultWindow;
        private Lock? roundLead;
        private Lock? nameLead;
        private bool skipsOnlyMark; // An earlier call of this client may still hold the round or the name.
        private bool mayLeaveGrant; // An attempt or a release has had no answer.
        private bool hasStarted;
        private bool hasSucceeded; // The job has returned, and the lead of its name, if any, has lasted until then.

        /// <summary>How long one step keeps asking.</summary>
        private double PatienceMs => window.TotalMilliseconds / 4;

        public async Task<bool> TakeStepsAsync()
        {
            skipsOnlyMark = locks.unsettledRounds.Contains(round.Key);
            var held = await LeadRoundAsync().ConfigureAwait(false);
            if (held is null) return false;

            if (options.NoOverlap) await RunAloneAsync(held).ConfigureAwait(false);
            else await RunJobAsync(held, nameLead: null, cancellation).ConfigureAwait(false);
            hasSucceeded = hasStarted;
            return hasSucceeded;
        }

        /// <summary>
        /// Keeps the round until the instances that are on time have asked, so that they skip a job that fails at once.
        /// A cancellation ends the pause, and so does the end of the lead or of the client.
        /// </summary>
        public async Task PauseAfterFailureAsync()
        {
            if (roundLead is null || !hasStarted || options.ReleaseOnFailure) return;
            var endAt = began + Math.Min(window.TotalMilliseconds / 10, options.Round.TotalMilliseconds / 2);
            var pause = TimeSpan.FromMilliseconds(Math.Max(0, endAt - Clock.Now()));
            await roundLead.WhenOver.WaitAsync(pause, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        /// <summary>Marks the round as done, or gives it back. If that fails, the lead ends with its lease.</summary>
        public async Task EndRoundAsync()
        {
            if (roundLead is null || !hasSucceeded)
            {
                await ReleaseQuietlyAsync(nameLead).ConfigureAwait(false); // It is released, so this reads the answer.
                await ReleaseQuietlyAsync(roundLead).ConfigureAwait(false);
                if (mayLeaveGrant) locks.unsettledRounds.Add(round.Key, window > LeadLease ? window : LeadLease);
                return;
            }
            var reason = await roundLead.MarkAsync(round.MarkLease).ConfigureAwait(false);
            if (reason is null) return;
            const string NotMarked = "the round was not marked as done, so a late call may run the job again";
            Warn($"{Messages.Escape(name)}: {NotMarked}: {reason}");
        }

        /// <summary>A failure of this release must not replace the result of the call.</summary>
        private async Task ReleaseQuietlyAsync(Lock? lead)
        {
            if (lead is null) return;
            try
            {
                await lead.ReleaseAsync().ConfigureAwait(false);
            }
            catch (Exception error)
            {
                mayLeaveGrant |= error is not LockException { Outcome: Outcome.NotHeld };
            }
        }

        private static bool IsTemporary(LockException error) =>
            error is not MisconfiguredException && error.Outcome is Outcome.Timeout or Outcome.Busy or Outcome.Unknown;

        /// <summary>Leads the round's key. Returns null if another client holds it.</summary>
        private async Task<Lock?> LeadRoundAsync()
        {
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

        /// <summary>Runs the job as the leader of its name, or skips it if an earlier run still leads.</summary>
        private async Task RunAloneAsync(Lock held)
        {
            var terms = Terms.OfLead(name, wait: TimeSpan.Zero, LeadLease) with { IsDefaultLease = true };
            nameLead = await RetryAsync(terms).ConfigureAwait(false);
            if (nameLead is null)
            {
                Warn($"the job {Messages.Escape(name)} was skipped, because an earlier run has not finished");
                return;
            }
            // The release of the lead is awaited also after a failure, because it goes before that of the round.
            await using var release = nameLead.ConfigureAwait(false);
            ThrowIfLost(nameLead);
            Task Work(Lock lead, CancellationToken stop) => RunJobAsync(held, lead, stop);
            await locks.Run<object>(() => Task.FromResult(nameLead), Work, cancellation).ConfigureAwait(false);
        }

        private async Task RunJobAsync(Lock held, Lock? nameLead, CancellationToken stop)
        {
            held.KeepAtClose(alsoAtExit: !options.ReleaseOnFailure);
            ThrowIfStopped();
            if (nameLead is not null) ThrowIfLost(nameLead);
            // Another instance may have run this round.
            if (held.Left == TimeSpan.Zero) throw NotRun(Outcome.Busy, "the lead of its round was lost too early");
            hasStarted = true;
            var run = new OnceRun(name, round.Start, (nameLead ?? held).Token);
            await locks.Finish(job(run, stop)).ConfigureAwait(false);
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
                cancellation.ThrowIfCancellationRequested(); // Nothing is sent, so this leaves no grant behind.
                try
                {
                    var lead = await locks.TakeAsync(terms, cancellation, mayHaveExpired: true).ConfigureAwait(false);
                    mayLeaveGrant = false; // No earlier attempt holds a key that was granted again.
                    return lead;
                }
                catch (Exception error) when (error is OperationCanceledException or ThreadInterruptedException)
                {
                    mayLeaveGrant = true;
                    throw;
                }
                catch (LockException error) when (IsTemporary(error))
                {
                    var ignoredUpTo = skipsOnlyMark ? Limits.LongestLease : TimeSpan.Zero; // Only a mark lasts longer.
                    var showsHolder = error.Outcome == Outcome.Timeout && error.Left > ignoredUpTo;
                    if (showsHolder && lostAnswer is null) return null;
                    if (error.Outcome == Outcome.Unknown) lostAnswer = error;
                    mayLeaveGrant = lostAnswer is not null;
                    await Task.Delay(RetryPause, cancellation).ConfigureAwait(false);
                    if (Clock.Now() < giveUpAt) continue;
                    if (lostAnswer is not null) throw NotRun(Outcome.Unknown, lostAnswer.Message, lostAnswer);
                    // The outcome is never Timeout, which would say that another instance has the round.
                    throw NotRun(Outcome.Busy, error.Outcome == Outcome.Timeout ? StillTaken : error.Message, error);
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
