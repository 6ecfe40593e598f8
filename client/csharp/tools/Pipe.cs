#nullable enable
using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Ticketing;
using Ticketing.Testing;

/// <summary>The driver of the C# client. docs/internals/client-suite.md describes its lines.</summary>
internal static class Pipe
{
    private static readonly TimeSpan LookAtLeadEvery = TimeSpan.FromMilliseconds(50);

    /// <summary>A pause between two readings of the clock makes the same deadline seem to have moved by less.</summary>
    private static readonly TimeSpan ShortestExtension = TimeSpan.FromMilliseconds(800);
    private static readonly InMemoryServer StandIn = new();
    private static readonly Dictionary<string, Locks> Clients = new() { [""] = new Locks() };
    private static readonly ConcurrentDictionary<string, CancellationTokenSource> Waits = new();
    private static readonly ConcurrentDictionary<string, Locks.Lock> Held = new(); // from the grant until the release
    private static readonly ConcurrentDictionary<string, TaskCompletionSource<string>> Verdicts = new();
    private static readonly TextWriter Output =
        TextWriter.Synchronized(new StreamWriter(Console.OpenStandardOutput()) { AutoFlush = true });

    private static void Main()
    {
        using var input = new StreamReader(Console.OpenStandardInput());
        WarmUp.Run();
        Output.WriteLine("ticketing 1");
        while (input.ReadLine() is { } line) _ = AnswerAsync(line.Split(' '));
    }

    private static async Task AnswerAsync(string[] words)
    {
        try
        {
            if (await PerformAsync(words[0], words[1], words[2..]) is { } answer) Say(words[1], answer);
        }
        catch (Exception error)
        {
            Say(words[1], Describe(error));
        }
    }

    /// <summary>Returns the answer, if the line has one.</summary>
    private static async Task<string?> PerformAsync(string verb, string id, string[] words)
    {
        var client = id[..Math.Max(0, id.IndexOf('/'))];
        switch (verb)
        {
            case "features":
                return "features leave limit";
            case "open":
                var settings = words.Select(word => word.Split('=', 2)).ToDictionary(pair => pair[0], pair => pair[1]);
                Clients[client] = Open(settings);
                return "opened";
            case "close" when Clients.Remove(client, out var closing):
                await closing.DisposeAsync();
                return "closed";
            case "expire":
                return StandIn.Expire(words[0]) ? "expired" : "not-held";
            case "acquire" or "lead":
                await AcquireAsync(Clients[client], leads: verb == "lead", id, words);
                return null;
            case "once":
                return await OnceAsync(Clients[client], id, words) ? "ran" : "skipped";
            case "finish" or "fail" or "panic" or "interrupt" or "exit" when Verdicts.TryRemove(id, out var verdict):
                verdict.SetResult(verb);
                return null;
            case "cancel":
                Waits.GetValueOrDefault(id)?.Cancel();
                return null;
            case "time" when Held.TryGetValue(id, out var held):
                return $"time {Show(held.Left)}";
            case "release" when Held.TryRemove(id, out var held):
                await held.ReleaseAsync();
                return "released";
            case "leave" when Held.TryGetValue(id, out var held):
                await held.LeaveToLeaseAsync();
                return "left";
            default:
                return verb is "time" or "release" or "leave" ? "not-held" : "invalid unknown verb";
        }
    }

    private static Locks Open(Dictionary<string, string> settings)
    {
        if (settings.GetValueOrDefault("STAND_IN") == "yes") return StandIn.CreateLocks();
        return new Locks(settings);
    }

    private static async Task AcquireAsync(Locks client, bool leads, string id, string[] words)
    {
        var passed = Stopwatch.StartNew();
        var (wait, lease, key) = (ParseSeconds(words[0]), ParseSeconds(words[1]), Uri.UnescapeDataString(words[2]));
        var cancellation = (Waits[id] = new CancellationTokenSource()).Token;
        var granted = Held[id] = await (words switch
        {
            [_, _, _, var limit] => client.LeadAsync(key, wait, lease, ParseSeconds(limit), cancellation),
            _ when leads => client.LeadAsync(key, wait, lease, cancellation),
            _ => client.AcquireAsync(key, wait, lease, cancellation),
        });
        Waits.TryRemove(id, out _);
        var told = passed.Elapsed + granted.Left; // The clock is read first, so the sum errs early.
        Say(id, $"granted {granted.Token} {Show(told)}");
        granted.Ended.Register(() => TellEnd(id));
        while (leads && Held.ContainsKey(id))
        {
            var until = passed.Elapsed + granted.Left;
            if (granted.Left == TimeSpan.Zero) return;
            if (until > told + ShortestExtension) Say(id, $"until {Show(told = until)}");
            await Task.Delay(LookAtLeadEvery);
        }
    }

    private static Task<bool> OnceAsync(Locks client, string id, string[] words)
    {
        var options = new OnceOptions(ParseSeconds(words[0]))
        {
            Window = words[1] == "-" ? null : ParseSeconds(words[1]),
            Scheduled = words[2] == "-" ? null : DateTimeOffset.UnixEpoch + ParseSeconds(words[2]),
            NoOverlap = words[3].Contains("no-overlap"),
            ReleaseOnFailure = words[3].Contains("release-on-failure"),
        };
        var cancellation = (Waits[id] = new CancellationTokenSource()).Token;
        return client.OnceAsync(Uri.UnescapeDataString(words[4]), options, WorkAsync, cancellation);

        async Task WorkAsync(OnceRun run, CancellationToken ended)
        {
            var verdict = Verdicts[id] = new(TaskCreationOptions.RunContinuationsAsynchronously);
            Say(id, $"running {run.Token} {run.Round.ToUnixTimeSeconds()} {run.Name}");
            ended.Register(() => TellEnd(id));
            switch (await verdict.Task)
            {
                case "fail":
                    throw new JobException();
                case "panic":
                    throw new UnreachableException();
                case "interrupt":
                    Waits[id].Cancel();
                    ended.ThrowIfCancellationRequested();
                    break;
                case "exit":
                    Environment.Exit(0);
                    break;
            }
        }
    }

    private static void TellEnd(string id)
    {
        if (Held.ContainsKey(id) || Verdicts.ContainsKey(id)) Say(id, "ended");
    }

    private static string Describe(Exception error) => error switch
    {
        MisconfiguredException => $"busy misconfigured {error.Message}",
        LockException { Outcome: Outcome.Timeout } timeout => $"timeout {Show(timeout.Left)} {error.Message}",
        LockException { Outcome: Outcome.Unknown } unknown => $"unknown {Show(unknown.Left)}",
        LockException { Outcome: Outcome.NotHeld } => $"not-held {error.Message}",
        LockException { Outcome: Outcome.Unconfirmed } => "unconfirmed",
        LockException { Outcome: Outcome.Busy } => $"busy temporary {error.Message}",
        LockException { Outcome: Outcome.Invalid } => $"invalid {error.Message}",
        ArgumentException => $"invalid {error.Message}",
        OperationCanceledException => "cancelled",
        JobException or UnreachableException => "failed",
        _ => $"crashed {error}",
    };

    private static TimeSpan ParseSeconds(string text) =>
        text == "forever"
            ? Timeout.InfiniteTimeSpan
            : TimeSpan.FromTicks((long)(decimal.Parse(text, CultureInfo.InvariantCulture) * TimeSpan.TicksPerSecond));

    private static string Show(TimeSpan time) =>
        (Math.Floor(time.TotalMilliseconds) / 1000).ToString("0.000", CultureInfo.InvariantCulture);

    private static void Say(string id, string answer) => Output.WriteLine($"{id} {answer.Replace("\n", "; ")}");

    private sealed class JobException : Exception;
}
