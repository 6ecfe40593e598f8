// This file is a complete client on `ticketing pipe`. Programs copy it alone and compile it with Mono, so it keeps to
// C# 7 and needs no other file. On .NET 8 and newer, the files in src/ add the native transport and the other calls.
#pragma warning disable 8600, 8601, 8602, 8603, 8604, 8618, 8625 // Its references may be null, as in C# 7.
using System;
using System.Collections.Generic;
using System.ComponentModel;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>Why a lock was not taken, or was not held until its release.</summary>
    public enum Outcome
    {
        /// <summary>Somebody else held the lock for all of the wait.</summary>
        Timeout,
        /// <summary>Not granted: no server, no leader, or a limit. The message says why.</summary>
        Busy,
        /// <summary>Perhaps granted, and the answer was lost. Stay out, and ask again after Left.</summary>
        Unknown,
        /// <summary>The key, the wait or the lease is not allowed.</summary>
        Invalid,
        /// <summary>The lease ended before the release. Somebody else may have been at work at the same time.</summary>
        NotHeld,
        /// <summary>No server has confirmed the release. The lock ends with its lease at the latest.</summary>
        Unconfirmed,
    }

    /// <summary>The lock was not taken, or it was not held until its release.</summary>
    public class LockException : Exception
    {
        /// <summary>Creates the exception, for example to throw it from a mock.</summary>
        public LockException(Outcome outcome, string message, TimeSpan left = default(TimeSpan), Exception cause = null)
            : base(message, cause)
        {
            Outcome = outcome;
            Left = left;
        }

        /// <summary>What happened.</summary>
        public Outcome Outcome { get; }

        /// <summary>For how long the key may still be held by somebody; zero: unknown.</summary>
        public TimeSpan Left { get; }
    }

    /// <summary>
    /// The outcome is Busy, and trying again will not help: the binary is missing, or a setting, the secret or a
    /// certificate is wrong.
    /// </summary>
    public sealed class MisconfiguredException : LockException
    {
        internal MisconfiguredException(string message, Exception cause = null)
            : base(Outcome.Busy, message, cause: cause) { }
    }

    /// <summary>
    /// Takes locks that one program at a time can hold, on any machine, from Ticketing servers. Make one and share it.
    /// It is thread-safe. The first call may take longer than its wait, while .NET compiles code and loads libraries.
    /// </summary>
    public sealed partial class Locks : IDisposable
    {
        internal const string NoNamespaces = "Ticketing has no namespaces. Put a prefix in the key, such as " +
            "\"staging/\", or run a separate server or cluster.";

        private readonly Dictionary<string, string> settings = new Dictionary<string, string>();
        private readonly Action<TraceLevel, string> log = null; // It never blocks, so it is called under the mutex.
        private readonly object mutex = new object(); // guards what follows, the transport, and the state of each lock
        private readonly LinkedList<Lock> heldLocks = new LinkedList<Lock>();
        private Transport transport;
        private bool disposed;

        /// <summary>Stops the transport of Locks that nobody can use any more.</summary>
        ~Locks()
        {
            // Mono also finalizes at the exit, when another finalizer may still work under a lock.
            if (Environment.HasShutdownStarted || transport == null) return;
            lock (mutex) transport.Close();
        }

        /// <param name="settings">They go before environment variables of the same names, such as TICKETING_ADDRS and
        /// TICKETING_TOKEN.</param>
        /// <exception cref="ArgumentException">A setting has a wrong name, such as "addrs", or is empty and would hide
        /// the secret or a TLS setting of the environment.</exception>
        public Locks(IDictionary<string, string> settings = null)
        {
            if (settings != null) this.settings = new Dictionary<string, string>(settings);
            foreach (var setting in this.settings)
            {
                CheckSetting(setting.Key, setting.Value);
                if (!HidesProtection(setting.Key)) continue;
                throw new ArgumentException(setting.Key + " is empty, and would hide the environment variable: " +
                    "fill it in, or leave it out", nameof(settings));
            }
        }

        // An empty value usually comes from a missing setting. One form of the secret may give way to the other.
        private bool HidesProtection(string name)
        {
            if (IsFilled(name) || IsBlank(Environment.GetEnvironmentVariable(name))) return false;
            if (name == "TICKETING_TOKEN") return !IsFilled("TICKETING_TOKEN_FILE");
            if (name == "TICKETING_TOKEN_FILE") return !IsFilled("TICKETING_TOKEN");
            return name.StartsWith("TICKETING_TLS_", StringComparison.Ordinal);
        }

        private bool IsFilled(string name) => settings.ContainsKey(name) && !IsBlank(settings[name]);

        private static bool IsBlank(string value)
        {
            return value == null || value.All(c => char.IsWhiteSpace(c) || "\"'\u200b\ufeff".Contains(c));
        }

        internal static bool NamesANamespace(string name)
        {
            return Regex.IsMatch(name.ToUpperInvariant(), "^(TICKETING)?_?(KEY)?_?(NAME_?SPACE|PREFIX)$");
        }

        // The child would ignore a name that was meant to be one of ours. Other variables, such as PATH, pass.
        private static void CheckSetting(string name, string value)
        {
            if (Environment.GetEnvironmentVariable(name) == value) return;
            var upper = name.ToUpperInvariant();
            var word = Regex.Replace(upper, "^TICKETING|[^A-Z]", "");
            if (Regex.IsMatch(word, "^(ADDR(ESS)?|HOST|SERVER|ENDPOINT|URL)E?S?$")) word = "ADDRS";
            if (word == "SECRET" || word == "PASSWORD") word = "TOKEN";
            var names = "ADDRS TOKEN TOKEN_FILE NAME BINARY TLS_CA TLS_INSECURE TLS_CLIENT_CERT TLS_CLIENT_KEY";
            var right = Array.Find(names.Split(' '), known => known.Replace("_", "") == word);
            var foreign = name == upper || name.EndsWith("_proxy", StringComparison.Ordinal);
            if (right == null ? foreign : name == "TICKETING_" + right) return;
            if (NamesANamespace(name))
                throw new ArgumentException("unknown setting \"" + name + "\": " + NoNamespaces, nameof(settings));
            var advice = right == null ? "a variable such as TICKETING_ADDRS or TICKETING_TOKEN" : "TICKETING_" + right;
            throw new ArgumentException("unknown setting \"" + name + "\": use " + advice, nameof(settings));
        }

        /// <summary>Waits for the lock, as <see cref="AcquireAsync"/> does.</summary>
        public Lock Acquire(string key, TimeSpan wait, TimeSpan lease,
            CancellationToken cancellation = default(CancellationToken))
        {
            return Take(Terms.OfLock(key, wait, lease), cancellation);
        }

        /// <summary>Waits for the lock.</summary>
        /// <param name="key">What to lock: 1 to 128 bytes without spaces.</param>
        /// <param name="wait">How long to wait at most: zero (one attempt) to an hour.</param>
        /// <param name="lease">When the lock ends by itself: 1 s to 250 s.</param>
        /// <param name="cancellation">Ends the wait. No lock is left behind.</param>
        /// <exception cref="LockException">It is not granted: Timeout, Busy, Unknown or Invalid. NotHeld: the lease
        /// ended before this call could return.</exception>
        public Task<Lock> AcquireAsync(string key, TimeSpan wait, TimeSpan lease,
            CancellationToken cancellation = default(CancellationToken))
        {
            return TakeAsync(Terms.OfLock(key, wait, lease), cancellation);
        }

        /// <summary>Waits for the lead, as <c>LeadAsync</c> does.</summary>
        public Lock Lead(string name, TimeSpan wait, TimeSpan lease,
            CancellationToken cancellation = default(CancellationToken))
        {
            return Take(Terms.OfLead(name, wait, lease), cancellation);
        }

        /// <summary>
        /// Becomes the one leader of a name, for work of any length. The deadline of the lock moves on until it is
        /// released. The work must stop when <see cref="Lock.Ended"/> is cancelled.
        /// </summary>
        /// <param name="name">What to lead: 1 to 121 bytes without spaces.</param>
        /// <param name="wait">How long to wait at most: zero to an hour, or Timeout.InfiniteTimeSpan.</param>
        /// <param name="lease">If this program dies, another leads within this time: 3 s to 250 s.</param>
        /// <param name="cancellation">Ends the wait, but not the lead.</param>
        /// <exception cref="LockException">As for <see cref="AcquireAsync"/>.</exception>
        public Task<Lock> LeadAsync(string name, TimeSpan wait, TimeSpan lease,
            CancellationToken cancellation = default(CancellationToken))
        {
            return TakeAsync(Terms.OfLead(name, wait, lease), cancellation);
        }

        /// <summary>
        /// Waits for the lock, runs the work under it, and releases it when the task of the work has completed. Unlike
        /// the end of <c>using</c>, it throws if the lock ended before the work did.
        /// </summary>
        /// <param name="key">What to lock: 1 to 128 bytes without spaces.</param>
        /// <param name="wait">How long to wait at most: zero (one attempt) to an hour.</param>
        /// <param name="lease">When the lock ends by itself: 1 s to 250 s.</param>
        /// <param name="work">Gets the lock, and a token that is cancelled when the lock ends or the caller cancels.
        /// It may run on a thread of the pool. If its result is another task, the lock covers that task too.</param>
        /// <param name="cancellation">Ends the wait, or asks the work to stop. The lock is held until it has.</param>
        /// <exception cref="LockException">The lock is not granted, or NotHeld: it ended during the work. An exception
        /// of the work goes first, unless it is the OperationCanceledException that the end has caused.</exception>
        /// <exception cref="InvalidOperationException">The result is a lazy sequence, which would run without the
        /// lock.</exception>
        public Task<T> RunAsync<T>(string key, TimeSpan wait, TimeSpan lease,
            Func<Lock, CancellationToken, Task<T>> work, CancellationToken cancellation = default(CancellationToken))
        {
            return Run<T>(() => AcquireAsync(key, wait, lease, cancellation), work, cancellation);
        }

        /// <summary>Does what <see cref="RunAsync{T}"/> does, for work without a result.</summary>
        public Task RunAsync(string key, TimeSpan wait, TimeSpan lease,
            Func<Lock, CancellationToken, Task> work, CancellationToken cancellation = default(CancellationToken))
        {
            return Run<object>(() => AcquireAsync(key, wait, lease, cancellation), work, cancellation);
        }

        /// <summary>
        /// Does what <see cref="RunAsync{T}"/> does, under a lead. <c>LeadAsync</c> explains the name and the
        /// times.
        /// </summary>
        public Task<T> RunLeadAsync<T>(string name, TimeSpan wait, TimeSpan lease,
            Func<Lock, CancellationToken, Task<T>> work, CancellationToken cancellation = default(CancellationToken))
        {
            return Run<T>(() => LeadAsync(name, wait, lease, cancellation), work, cancellation);
        }

        /// <summary>Does what <c>RunLeadAsync</c> does, for work without a result.</summary>
        public Task RunLeadAsync(string name, TimeSpan wait, TimeSpan lease,
            Func<Lock, CancellationToken, Task> work, CancellationToken cancellation = default(CancellationToken))
        {
            return Run<object>(() => LeadAsync(name, wait, lease, cancellation), work, cancellation);
        }

        private async Task<T> Run<T>(Func<Task<Lock>> acquire, Func<Lock, CancellationToken, Task> work,
            CancellationToken cancellation)
        {
            if (work == null) throw new ArgumentNullException(nameof(work));
            using (var held = await acquire().ConfigureAwait(false))
            using (var stop = CancellationTokenSource.CreateLinkedTokenSource(held.Ended, cancellation))
            {
                Task task;
                try
                {
                    stop.Token.ThrowIfCancellationRequested();
                    task = work(held, stop.Token);
                    await Finish(task).ConfigureAwait(false);
                }
                catch (OperationCanceledException e) when (held.Ended.IsCancellationRequested)
                {
                    throw held.NotHeld(e);
                }
                catch (OperationCanceledException e) when (cancellation.IsCancellationRequested)
                {
                    throw new OperationCanceledException(e.Message, e, cancellation); // with the caller's own token
                }
                try
                {
                    if (!held.IsLeftToLease) await held.ReleaseAsync().ConfigureAwait(false);
                    else if (held.Ended.IsCancellationRequested) throw held.NotHeld(null);
                }
                catch (LockException e) when (e.Outcome == Outcome.Unconfirmed)
                {
                    // That does no harm, unless the work was told to stop.
                    if (held.Ended.IsCancellationRequested) throw held.NotHeld(e);
                }
                return task is Task<T> ? ((Task<T>)task).Result : default(T);
            }
        }

        internal const string AdviceToLead = ". For longer work use RunLeadAsync. A lock and a lead of the same name "
            + "do not exclude each other, so switch as "
            + "docs/guides/recipes.md#switching-from-a-lock-to-a-lead describes";

        private int hasWarnedOfTasks;

        // Waits for a task, and for the task that is its result, as after Task.Factory.StartNew(async () => ...).
        private async Task Finish(Task task)
        {
            if (task == null) throw new InvalidOperationException("the work returned null: return its task");
            await task.ConfigureAwait(false);
            var result = task.GetType().GetProperty("Result")?.GetValue(task);
            if (result is Task)
            {
                await Finish((Task)result).ConfigureAwait(false);
            }
            else if (result != null && IsLazy(result))
            {
                throw new InvalidOperationException("the work returned a " + result.GetType().Name + ", which would " +
                    "run after the lock is released: await it, or call ToList on it, inside the work");
            }
            else if ((result as IReadOnlyCollection<Task>)?.Any(item => item?.IsCompleted == false) == true
                && Interlocked.Exchange(ref hasWarnedOfTasks, 1) == 0)
            {
                const string warning = "the work returned tasks that run on after the lock is released: " +
                    "if they need the lock, await Task.WhenAll inside the work";
                if (log != null) log(TraceLevel.Warning, warning);
                else Console.Error.WriteLine("ticketing: " + warning);
            }
        }

        // No interface says whether a sequence is lazy, and programs have collections that are only an IEnumerable.
        // So this knows the lazy types of the platform. It uses names, because Mono lacks some of the types.
        private static bool IsLazy(object result)
        {
            var type = result.GetType();
            if (type.GetMethods().Any(method => method.Name == "GetAwaiter" || method.Name == "GetAsyncEnumerator"))
                return true;
            if (result is System.Collections.IEnumerable && type.Namespace == "System.Linq")
                return !Regex.IsMatch(type.Name, "^<?(Empty|Range|Repeat|Grouping|[A-Za-z]*Lookup)");
            return result is System.Collections.IEnumerator || result is IQueryable || result is ParallelQuery
                || type.Namespace == "System.IO.Enumeration" || type.Name.EndsWith("EnumerableRowCollection`1",
                    StringComparison.Ordinal)
                || type.GetInterfaces().Any(i => i.Name == "IAsyncEnumerable`1" || i.Name == "IAsyncEnumerator`1"
                    || i.Name == "IOrderedEnumerable`1");
        }

        private Lock Take(Terms terms, CancellationToken cancellation)
        {
            var asked = Ask(terms, cancellation);
            using (asked.AbandonOn(cancellation))
            {
                // It needs no other thread of the pool: all may wait here.
                return asked.Acquired.Task.GetAwaiter().GetResult().OrThrowIfExpired();
            }
        }

        private async Task<Lock> TakeAsync(Terms terms, CancellationToken cancellation, bool mayHaveExpired = false)
        {
            var asked = Ask(terms, cancellation);
            using (asked.AbandonOn(cancellation))
            {
                var granted = await asked.Acquired.Task.ConfigureAwait(false);
                return mayHaveExpired ? granted : granted.OrThrowIfExpired();
            }
        }

        private Lock Ask(Terms terms, CancellationToken cancellation)
        {
            cancellation.ThrowIfCancellationRequested();
            CheckKey(terms.Key);
            var asked = new Lock(this, terms);
            lock (mutex)
            {
                if (disposed) throw new ObjectDisposedException(nameof(Locks));
                while (transport == null || !transport.TryStart(asked))
                {
                    Transport chosen = null;
                    ChooseTransport(ref chosen);
                    transport = chosen ?? new Child(mutex, settings);
                }
            }
            return asked;
        }

        // Sets a transport other than the pipe. If this file is compiled alone, the method does nothing.
        partial void ChooseTransport(ref Transport chosen);

        // Returns the full path of a program beside this process's executable or in the PATH, or null. Process.Start
        // would also look in the current folder, where anybody may have put a file of that name. So would an empty or
        // relative entry of the PATH.
        private static string FindProgram(string name)
        {
            var isWindows = Path.DirectorySeparatorChar == '\\';
            if (isWindows && !Path.HasExtension(name)) name += ".exe";
            const int Execute = 1;
            var executable = (string)typeof(Environment).GetProperty("ProcessPath")?.GetValue(null); // since .NET 6
            return new[] { Path.GetDirectoryName(executable) }
                .Concat((Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator))
                .Where(folder => Path.IsPathRooted(folder))
                .Select(folder => Path.Combine(folder, name))
                .Where(File.Exists)
                .FirstOrDefault(file => isWindows || Access(Encoding.UTF8.GetBytes(file + "\0"), Execute) == 0);
        }

        [DllImport("libc", EntryPoint = "access")]
        private static extern int Access(byte[] path, int mode);

        // Refuses the keys that would not arrive as they are.
        private static void CheckKey(string key)
        {
            if (key == null) throw new ArgumentNullException(nameof(key));
            if (key.Length > 128 || key.Contains("\n") || key.Contains("\r"))
                throw new LockException(Outcome.Invalid, "a key has at most 128 bytes, and no line break");
            if (key.Any(char.IsSurrogate) && Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(key)) != key)
                throw new LockException(Outcome.Invalid, "the key has half of a surrogate pair, which UTF-8 lacks");
        }

        // Returns a key as the command `ticketing` shows it. Characters that a terminal would hide or obey are escaped.
        internal static string Escape(string key)
        {
            const string Named = "\a\b\t\n\v\f\r\"\\", Names = "abtnvfr\"\\";
            var shown = new StringBuilder();
            for (var i = 0; i < key.Length; i += char.IsSurrogatePair(key, i) ? 2 : 1)
            {
                var code = char.IsSurrogatePair(key, i) ? char.ConvertToUtf32(key, i) : key[i];
                var named = Named.IndexOf(key[i]);
                if (named >= 0) shown.Append('\\').Append(Names[named]);
                else if (code == ' ' || IsVisible(key, i)) shown.Append(char.ConvertFromUtf32(code));
                else if (code < 0x80) shown.Append("\\x").Append(code.ToString("x2"));
                else if (code < 0x10000) shown.Append("\\u").Append(code.ToString("x4"));
                else shown.Append("\\U").Append(code.ToString("x8"));
            }
            return shown.ToString();
        }

        private static bool IsVisible(string text, int index)
        {
            switch (CharUnicodeInfo.GetUnicodeCategory(text, index))
            {
                case UnicodeCategory.SpaceSeparator:
                case UnicodeCategory.LineSeparator:
                case UnicodeCategory.ParagraphSeparator:
                case UnicodeCategory.Control:
                case UnicodeCategory.Format:
                case UnicodeCategory.Surrogate:
                case UnicodeCategory.PrivateUse:
                case UnicodeCategory.OtherNotAssigned:
                    return false;
                default:
                    return true;
            }
        }

        /// <summary>
        /// Ends every lock and every wait, and returns when the locks are released. That takes about 5 s if no server
        /// answers. After a normal exit, the locks are also released, once the process has ended.
        /// </summary>
        public void Dispose()
        {
            GC.SuppressFinalize(this);
            Close();
            transport?.Join();
        }

        private void Close()
        {
            lock (mutex)
            {
                disposed = true;
                transport?.Close();
            }
        }

        /// <summary>What a caller asks for.</summary>
        internal struct Terms
        {
            internal string Key;
            internal TimeSpan Wait, Lease;
            internal bool Leads;
            internal TimeSpan? Limit { get; set; }

            /// <summary>The lease is a default, which is cut to the longest lease of the cluster.</summary>
            internal bool IsDefaultLease { get; set; }

            /// <summary>The lock or lead holds the round of a scheduled job.</summary>
            internal bool HoldsRound { get; set; }

            internal bool WaitsForever => Leads && Wait == Timeout.InfiniteTimeSpan;

            internal static Terms OfLock(string key, TimeSpan wait, TimeSpan lease)
            {
                return new Terms { Key = key, Wait = wait, Lease = lease };
            }

            internal static Terms OfLead(string name, TimeSpan wait, TimeSpan lease)
            {
                return new Terms { Key = name, Wait = wait, Lease = lease, Leads = true };
            }
        }

        /// <summary>Carries requests to the servers. All methods but Join are called under the mutex.</summary>
        internal abstract class Transport
        {
            /// <summary>Sets the lock's claim and asks for it. Returns false if the transport has ended.</summary>
            internal abstract bool TryStart(Lock asked);

            /// <summary>Closes each lock, and begins to release those that are not left to their lease.</summary>
            internal abstract void Close();

            /// <summary>Waits until a closed transport has no thread or process left.</summary>
            internal abstract void Join();
        }

        /// <summary>A transport's side of one lock. It is used under the mutex, and answers through the lock.</summary>
        internal abstract class Claim
        {
            /// <summary>The time since the moment before the request was sent. Deadlines count from then.</summary>
            internal abstract TimeSpan Passed { get; }

            internal abstract void Cancel();

            internal abstract void Release();

            /// <summary>Tells the server that the program has released the lock only after its deadline.</summary>
            internal virtual void ReleaseLate() { }

            internal abstract void Leave();
        }

        /// <summary>How a lock that was granted has ended.</summary>
        internal enum Ending { Released, NotHeld, Unconfirmed, PipeEnded, Disposed }

        /// <summary>A lock or a lead that is held.</summary>
        public sealed partial class Lock : IDisposable
        {
            private const TaskCreationOptions Asynchronously = TaskCreationOptions.RunContinuationsAsynchronously;

            internal readonly TaskCompletionSource<Lock> Acquired = new TaskCompletionSource<Lock>(Asynchronously);
            internal readonly Terms Terms;
            internal Claim Claim;
            private readonly TaskCompletionSource<Ending> released = new TaskCompletionSource<Ending>(Asynchronously);
            private readonly object mutex;
            private Locks owner; // keeps the transport running, until the lock is over
            private LinkedListNode<Lock> place; // among the held locks of the owner
            private CancellationTokenSource ended; // made when the program first asks for its token
            private TaskCompletionSource<LockException> leaving; // Its result is null if the lock is left to its lease.
            private TimeSpan grantedAt, lasts; // Both count as Claim.Passed does.
            private string reason; // why it ended before the release
            private bool granted, unwanted;
            private bool late; // The release was asked for after the deadline.
            private bool lost; // It ended before the release.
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

            internal bool IsLeftToLease
            {
                get { lock (mutex) return leaving != null; }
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
                GiveBack();
                Check(await released.Task.ConfigureAwait(false));
            }

            /// <summary>Gives the lock back, as <see cref="ReleaseAsync"/> does.</summary>
            public void Release()
            {
                GiveBack();
                Check(released.Task.GetAwaiter().GetResult());
            }

            /// <summary>
            /// Gives the lock back, and does not wait for the answer. It does not tell whether the lease had ended:
            /// <see cref="Release"/> and <see cref="RunAsync{T}"/> do.
            /// </summary>
            public void Dispose()
            {
                lock (mutex)
                {
                    if (leaving == null) GiveBack();
                }
            }

            /// <summary>
            /// Keeps the lock until its lease ends. The end of a block, of the client or of the program then does not
            /// release it, and a lead is no longer extended. <see cref="Release"/> still releases it.
            /// </summary>
            /// <exception cref="LockException">NotHeld: the lock has already ended.</exception>
            /// <exception cref="MisconfiguredException">The program <c>ticketing</c> is too old.</exception>
            public void LeaveToLease()
            {
                var failure = Leave().GetAwaiter().GetResult();
                if (failure != null) throw failure;
            }

            /// <summary>Keeps the lock until its lease ends, as <see cref="LeaveToLease"/> does.</summary>
            public async Task LeaveToLeaseAsync()
            {
                var failure = await Leave().ConfigureAwait(false);
                if (failure != null) throw failure;
            }

            private Task<LockException> Leave()
            {
                lock (mutex)
                {
                    if (!StillHeld()) return Task.FromResult(TooLateToLeave());
                    if (leaving != null) return leaving.Task;
                    leaving = new TaskCompletionSource<LockException>(Asynchronously);
                    var answer = leaving.Task;
                    Claim.Leave();
                    return answer;
                }
            }

            private LockException TooLateToLeave()
            {
                return new LockException(Outcome.NotHeld,
                    Escape(Key) + ": it has ended, so it cannot be left to its lease");
            }

            private void GiveBack()
            {
                lock (mutex)
                {
                    if (unwanted) return;
                    var held = StillHeld();
                    unwanted = true;
                    if (!held) late = UntilEnd <= TimeSpan.Zero;
                    else if (detached) OnEnded(Ending.Unconfirmed);
                    else Claim.Release();
                    if (late) Claim.ReleaseLate();
                }
            }

            private void Check(Ending ending)
            {
                if (ending == Ending.Released) return;
                if (late || (ending != Ending.Unconfirmed && ending != Ending.PipeEnded)) throw NotHeld(null);
                throw new LockException(Outcome.Unconfirmed,
                    Escape(Key) + ": the release is not confirmed; the lease ends the lock");
            }

            /// <summary>Starts no work if the deadline passed while the caller was paused, or had no thread.</summary>
            internal Lock OrThrowIfExpired()
            {
                lock (mutex)
                {
                    if (StillHeld() || UntilEnd > TimeSpan.Zero) return this;
                    throw new LockException(Outcome.NotHeld,
                        Escape(Key) + ": " + (reason ?? "the lease ended before the work could begin"));
                }
            }

            /// <summary>Says why the lock has ended. Only for a lock that has.</summary>
            internal LockException NotHeld(Exception cause)
            {
                var why = reason;
                if (why == null || (late && released.Task.Result == Ending.PipeEnded))
                    why = "the lease ended before the release";
                return new LockException(Outcome.NotHeld, Escape(Key) + ": " + why, cause: cause);
            }

            /// <summary>Ends a lock that is past its deadline. Returns whether it lasts. The mutex is held.</summary>
            private bool StillHeld()
            {
                if (unwanted || released.Task.IsCompleted) return false;
                if (UntilEnd > TimeSpan.Zero) return true;
                OnEnded(Ending.NotHeld);
                if (leaving == null) Claim.Release();
                return false;
            }

            /// <summary>Ends a lead at its deadline, even if the child says nothing.</summary>
            internal void Watch()
            {
                while (true)
                {
                    // A second at most, because this time stands still while the machine is suspended.
                    var milliseconds = (int)Math.Max(0, Math.Min(1000, UntilEnd.TotalMilliseconds + 1));
                    lock (mutex)
                    {
                        if (!StillHeld() || detached) return;
                    }
                    released.Task.Wait(milliseconds);
                }
            }

            /// <summary>Ends the wait when the caller cancels. A grant that crosses that is given back.</summary>
            internal CancellationTokenRegistration AbandonOn(CancellationToken cancellation)
            {
                if (!cancellation.CanBeCanceled) return default(CancellationTokenRegistration);
                return cancellation.Register(() =>
                {
                    lock (mutex)
                    {
                        if (!Acquired.TrySetCanceled(cancellation)) return;
                        unwanted = true;
                        owner = null;
                        Claim.Cancel();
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
                if (Acquired.TrySetResult(this)) place = owner.heldLocks.AddLast(this);
                else Claim.Release();
            }

            internal void OnRefused(LockException refusal)
            {
                const int MaxSearched = 256; // Without a bound, many timeouts would take quadratic time.
                if (refusal.Outcome == Outcome.Timeout && owner != null
                    && owner.heldLocks.Take(MaxSearched).Any(IsBlockedBy))
                {
                    var message = Escape(Key) + ": the key is held in this process, probably by another thread or task "
                        + "(if this call is nested in the holder's work: "
                        + "this client holds the key itself, and locks are not reentrant)";
                    refusal = new LockException(Outcome.Timeout, message, refusal.Left);
                }
                var isTooLong = Terms.Lease.TotalSeconds > 250 || refusal.Message.Contains("invalid_lease: ");
                if (refusal.Outcome == Outcome.Invalid && isTooLong && !Terms.Leads && !Terms.HoldsRound)
                    refusal = new LockException(Outcome.Invalid, refusal.Message + AdviceToLead);
                owner = null;
                Acquired.TrySetException(refusal);
            }

            private bool IsBlockedBy(Lock other)
            {
                return other.Key == Key && other.Terms.Leads == Terms.Leads
                    && !other.unwanted && other.UntilEnd > TimeSpan.Zero;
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

            /// <summary>Takes the answer to Claim.Leave: null if the lock is left to its lease.</summary>
            internal void OnLeft(LockException failure)
            {
                if (leaving != null && leaving.TrySetResult(failure) && failure != null) leaving = null;
            }

            internal void OnEnded(Ending ending, string why = null)
            {
                if (released.Task.IsCompleted) return;
                var log = owner?.log;
                LeaveOwner();
                lost = !unwanted;
                var atLimit = lost && ending == Ending.NotHeld && HasReachedLimit();
                reason = atLimit ? "the lead has reached its limit" : why;
                released.SetResult(ending);
                leaving?.TrySetResult(TooLateToLeave());
                if (!lost) return;
                if (ending != Ending.Disposed && leaving == null && !(atLimit && Terms.HoldsRound))
                    log?.Invoke(TraceLevel.Warning, NotHeld(null).Message);
                if (ended == null) return;
                // In a thread of its own, for all of the pool may wait for locks.
                Task.Factory.StartNew(ended.Cancel, CancellationToken.None, TaskCreationOptions.LongRunning,
                    TaskScheduler.Default);
            }

            // The deadline has passed, and it was the limit. The child counts that from a slightly earlier moment.
            private bool HasReachedLimit()
            {
                return UntilEnd <= TimeSpan.Zero && lasts - grantedAt + TimeSpan.FromMilliseconds(100) >= Terms.Limit;
            }

            /// <summary>Ends the lock or its wait, unless a release awaits its answer.</summary>
            internal void OnClosed()
            {
                if (!granted) OnRefused(new LockException(Outcome.Busy, Escape(Key) + ": these Locks were disposed"));
                else if (!unwanted && !TryDetach())
                    OnEnded(Ending.Disposed, "the Locks were disposed before the release");
            }

            /// <summary>Lets a lock that is left to its lease outlast its transport. Returns whether it does.</summary>
            internal bool TryDetach()
            {
                if (leaving == null || !leaving.Task.IsCompleted || !StillHeld()) return false;
                detached = true;
                LeaveOwner();
                ended?.CancelAfter(Left);
                return true;
            }
        }

        /// <summary>The transport <c>ticketing pipe</c>. docs/internals/writing-a-client.md has its lines.</summary>
        internal sealed class Child : Transport
        {
            private const string FeaturesId = "0";

            // The claims that an answer may come for, and those of them that wait for the answer to `features`.
            private readonly Dictionary<string, Request> requests = new Dictionary<string, Request>();
            private readonly List<Request> deferred = new List<Request>();
            private readonly object mutex; // of its Locks, to which it has no reference while no lock is taken or held
            private readonly Process process;
            private readonly Stream input;
            private readonly Thread reader;
            private string[] features; // null until the child has answered
            private bool askedForFeatures, over;
            private long ids;

            internal Child(object mutex, Dictionary<string, string> settings)
            {
                this.mutex = mutex;
                string program;
                if (!settings.TryGetValue("TICKETING_BINARY", out program))
                    program = Environment.GetEnvironmentVariable("TICKETING_BINARY");
                if (string.IsNullOrEmpty(program)) program = "ticketing";
                var problem = "cannot run " + program + ": ";
                const string Advice = "install ticketing, or set TICKETING_BINARY";
                var path = Path.GetFileName(program) == program ? FindProgram(program) : program;
                if (path == null) throw new MisconfiguredException(problem + Advice);
                var start = new ProcessStartInfo(path, "pipe")
                {
                    UseShellExecute = false,
                    RedirectStandardInput = true,
                    RedirectStandardOutput = true,
                };
                foreach (var setting in settings) start.EnvironmentVariables[setting.Key] = setting.Value;
                try
                {
                    process = Process.Start(start);
                }
                catch (Win32Exception e)
                {
                    var shortages = new[] { 11, 12, 23, 24, 35 }; // EAGAIN, ENOMEM, ENFILE, EMFILE, EAGAIN of macOS
                    if (Array.IndexOf(shortages, e.NativeErrorCode) >= 0)
                        throw new LockException(Outcome.Busy, problem + e.Message, cause: e);
                    throw new MisconfiguredException(problem + Advice, e);
                }
                input = process.StandardInput.BaseStream;
                LeaveToKernel(input as FileStream);
                LeaveToKernel(process.StandardOutput.BaseStream as FileStream);
                reader = new Thread(Read) { IsBackground = true, Name = "ticketing" };
                reader.Start();
            }

            // Mono finalizes its streams at an exit. The child would then release the locks while other finalizers
            // still work, or flush their files.
            [SuppressMessage("Usage", "CA1816", Justification = "Read and CloseInput dispose the streams.")]
            private static void LeaveToKernel(FileStream pipe)
            {
                if (pipe == null) return;
                GC.SuppressFinalize(pipe);
                GC.SuppressFinalize(pipe.SafeFileHandle);
            }

            internal override bool TryStart(Lock asked)
            {
                var terms = asked.Terms;
                if (terms.Leads && terms.Key.Contains(" ")) // The child could read the second word as a limit.
                    throw new LockException(Outcome.Invalid, Escape(terms.Key) + ": the name of a lead has no space");
                if (over) return false;
                var request = new Request(this, asked, (++ids).ToString(CultureInfo.InvariantCulture));
                asked.Claim = request;
                requests.Add(request.Id, request);
                // If the first line cannot be written, the child has not started. Read reports why.
                if (Send(request) || ids == 1) return true;
                requests.Remove(request.Id);
                return false;
            }

            /// <summary>Ends the locks, and then has the process release them.</summary>
            internal override void Close()
            {
                foreach (var request in requests.Values) request.Lock.OnClosed();
                CloseInput();
            }

            /// <summary>Waits for the end of the process, which takes at most 5 s unless it is stuck.</summary>
            internal override void Join()
            {
                if (reader.Join(TimeSpan.FromSeconds(10))) return;
                Kill();
                reader.Join(TimeSpan.FromSeconds(1));
            }

            private bool Send(Request request)
            {
                var terms = request.Lock.Terms;
                if (terms.Limit == null && !terms.HoldsRound) return Say(request.Line());
                if (features == null)
                {
                    deferred.Add(request);
                    if (askedForFeatures) return true;
                    askedForFeatures = true;
                    return Say("features " + FeaturesId);
                }
                if (features.Contains("leave") && features.Contains("limit")) return Say(request.Line());
                requests.Remove(request.Id);
                request.Lock.OnRefused(TooOld(terms.Key, "for a limit or a scheduled job"));
                return true;
            }

            private static MisconfiguredException TooOld(string key, string purpose)
            {
                return new MisconfiguredException(
                    Escape(key) + ": this `ticketing` is too old " + purpose + ": install a newer one");
            }

            /// <summary>Writes a line. Returns false if the process has ended without reading it.</summary>
            private bool Say(string line)
            {
                try
                {
                    var bytes = Encoding.UTF8.GetBytes(line + "\n");
                    input.Write(bytes, 0, bytes.Length);
                    input.Flush();
                    return true;
                }
                catch (Exception e) when (e is IOException || e is ObjectDisposedException)
                {
                    over = true;
                    return false;
                }
            }

            private void CloseInput()
            {
                over = true;
                try { input.Dispose(); } catch (IOException) { }
            }

            private void Read()
            {
                var output = new StreamReader(process.StandardOutput.BaseStream, Encoding.UTF8);
                var line = output.ReadLine();
                var started = line == "ticketing 1";
                if (!started && line != null) Kill(); // It is another program, and may run on.
                while (started && (line = output.ReadLine()) != null) Hear(line.Split(new[] { ' ' }, 3));
                lock (mutex) CloseInput();
                process.WaitForExit();
                var reason = "`ticketing pipe` did not start (exit code " + process.ExitCode + "): see standard error";
                var refusal = line == null && process.ExitCode > 128 ? "busy" : "misconfigured"; // above 128: a signal
                lock (mutex)
                {
                    foreach (var request in requests.Values)
                        request.Hear(started ? "lost" : refusal, started ? "" : reason);
                    requests.Clear();
                }
                output.Dispose();
                process.Dispose();
            }

            // Not a part of Read, whose stack would keep the last Lock, and with it the Locks, from the collector.
            [MethodImpl(MethodImplOptions.NoInlining)]
            private void Hear(string[] words)
            {
                // An older child quotes the request that it does not know.
                var unknown = words[0] == "-" ? Regex.Match(words[2], "^\"([a-z]+) ([0-9]+)") : Match.Empty;
                if (unknown.Success) words = new[] { unknown.Groups[2].Value, "no-" + unknown.Groups[1].Value };
                var detail = words.Length > 2 ? words[2] : "";
                lock (mutex)
                {
                    Request request;
                    if (words[0] == FeaturesId)
                    {
                        features = detail.Split(' ');
                        foreach (var waiting in deferred) Send(waiting);
                        deferred.Clear();
                    }
                    else if (requests.TryGetValue(words[0], out request) && !request.Hear(words[1], detail))
                    {
                        requests.Remove(words[0]);
                    }
                }
            }

            private void Kill()
            {
                try { process.Kill(); } catch (InvalidOperationException) { } // It has ended.
            }

            private sealed class Request : Claim
            {
                internal readonly Lock Lock;
                internal readonly string Id;
                private readonly Child child;
                // One clock stands still while the machine is suspended, and the other may be set back.
                private readonly Stopwatch passed = Stopwatch.StartNew();
                private readonly DateTime began = DateTime.UtcNow;

                internal Request(Child child, Lock asked, string id)
                {
                    this.child = child;
                    Lock = asked;
                    Id = id;
                }

                internal override TimeSpan Passed
                {
                    get
                    {
                        var wall = DateTime.UtcNow - began;
                        return wall > passed.Elapsed ? wall : passed.Elapsed;
                    }
                }

                internal override void Cancel()
                {
                    if (child.deferred.Remove(this)) child.requests.Remove(Id);
                    else child.Say("cancel " + Id);
                }

                internal override void Release() => child.Say("release " + Id);

                internal override void Leave() => child.Say("leave " + Id);

                internal string Line()
                {
                    var terms = Lock.Terms;
                    var wait = terms.WaitsForever ? "forever" : Format(terms.Wait);
                    var lease = (terms.IsDefaultLease ? "+" : "") + Format(terms.Lease);
                    var line = string.Join(" ", terms.Leads ? "lead" : "acquire", Id, wait, lease, terms.Key);
                    return terms.Limit == null ? line : line + " " + Format(terms.Limit.Value);
                }

                /// <summary>Takes an answer, and returns whether others may follow.</summary>
                internal bool Hear(string outcome, string detail)
                {
                    switch (outcome)
                    {
                        case "granted":
                            var words = detail.Split(' ');
                            Lock.OnGranted(ulong.Parse(words[0], CultureInfo.InvariantCulture), Seconds(words[1]));
                            if (Lock.Terms.Leads)
                                new Thread(Lock.Watch) { IsBackground = true, Name = "ticketing lead" }.Start();
                            return true;
                        case "until":
                            Lock.OnDeadlineMoved(Seconds(detail));
                            return true;
                        case "left":
                            Lock.OnLeft(null);
                            return true;
                        case "no-leave":
                            Lock.OnLeft(TooOld(Lock.Key, "to leave a lock to its lease"));
                            return true;
                    }
                    if (!Lock.IsGranted) Lock.OnRefused(Refusal(outcome, detail));
                    else if (outcome == "released") Lock.OnEnded(Ending.Released);
                    else if (outcome == "unconfirmed") Lock.OnEnded(Ending.Unconfirmed);
                    else if (outcome != "lost") Lock.OnEnded(Ending.NotHeld);
                    else if (!Lock.TryDetach())
                        Lock.OnEnded(Ending.PipeEnded, "`ticketing pipe` ended before the release");
                    return false;
                }

                private LockException Refusal(string outcome, string detail)
                {
                    var key = Escape(Lock.Key);
                    switch (outcome)
                    {
                        case "timeout": return TimedOut(Lock.Key, Seconds(detail));
                        case "no-lead": return TooOld(Lock.Key, "to lead");
                        case "misconfigured": return new MisconfiguredException(key + ": " + detail);
                        case "busy":
                            if (detail.Contains("authentication failed")) goto case "misconfigured";
                            return new LockException(Outcome.Busy, key + ": " + detail);
                        case "invalid": return new LockException(Outcome.Invalid, key + ": " + detail);
                    }
                    return AnswerLost(Lock.Key, detail == "" ? Lock.Terms.Lease : Seconds(detail));
                }

                private static string Format(TimeSpan time)
                {
                    return time.TotalSeconds.ToString("0.###", CultureInfo.InvariantCulture);
                }

                private static TimeSpan Seconds(string text)
                {
                    return TimeSpan.FromSeconds(double.Parse(text, CultureInfo.InvariantCulture));
                }
            }
        }

        internal static LockException TimedOut(string key, TimeSpan left)
        {
            return new LockException(Outcome.Timeout, Escape(key) + ": somebody else holds the lock", left);
        }

        internal static LockException AnswerLost(string key, TimeSpan left, Exception cause = null)
        {
            var message = Escape(key) + ": perhaps granted, and the answer was lost";
            return new LockException(Outcome.Unknown, message, left, cause);
        }
    }
}
