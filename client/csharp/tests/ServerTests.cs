using System.Collections.Concurrent;
using System.Diagnostics;

namespace Ticketing.Tests;

/// <summary>The client and its settings, against servers that each test starts.</summary>
static class ServerTests
{
    const string Secret = "s3cret-0123456789";

    public static void TlsFilesAreReadAgainForEachConnection()
    {
        var (folder, blocks) = (Rig.NewFolder(), VectorTests.Load("auth/testdata/certificates.json")["blocks"]);
        string Save(string file, string block)
        {
            File.WriteAllText(Path.Join(folder, file), (string)blocks[block]);
            return Path.Join(folder, file);
        }
        var (_, address) = Rig.StartServer(new()
        {
            ["TICKETING_TLS_CERT"] = Save("server", "ip"),
            ["TICKETING_TLS_KEY"] = Save("server-key", "server_key"),
            ["TICKETING_TLS_CLIENT_CA"] = Save("client-ca", "root"),
        });
        using var locks = Locks.Create(new()
        {
            Addresses = address,
            TlsCaFile = Save("ca", "other_root"),
            TlsClientCertificateFile = Save("client", "self_signed"),
            TlsClientKeyFile = Save("client-key", "server_key"),
        });
        Eventually(() => ErrorOf(locks).Contains("authentication failed: TLS: the server's certificate"));
        Save("ca", "root");
        Eventually(() => ErrorOf(locks).Contains("TICKETING_TLS_CLIENT_CERT"));
        Save("client", "client");
        Save("client-key", "client_key");
        Eventually(() => ErrorOf(locks) == "");

        using var plaintext = Locks.Create(new() { Addresses = address });
        Contains("TICKETING_TLS_CA", ErrorOf(plaintext));
        using var tls = Locks.Create(new() { Addresses = Rig.Address, TlsInsecure = true });
        Eventually(() => ErrorOf(tls).Contains("if the server speaks plaintext"));
    }

    public static void AWrongSecretIsExplainedAndNotShown()
    {
        var (_, address) = Rig.StartServer(new() { ["TICKETING_TOKEN"] = Secret });
        var log = new ConcurrentQueue<string>();
        using var wrong = Locks.Create(
            new() { Addresses = address, Secret = $"\"{Secret}\"", Log = (_, line) => log.Enqueue(line) });
        var error = Throws<MisconfiguredException>(() => wrong.Acquire("k", Wait, Lease));
        Contains("has quotes around it", error.Message);
        Eventually(() => log.Any(line => line.Contains("authentication failed")));
        True(!$"{error} {string.Join(' ', log)}".Contains(Secret));
        using var right =
            Locks.Create(new() { Addresses = address.Replace("127.0.0.1", "localhost"), Secret = $"{Secret}\n" });
        right.Acquire("k", Wait, Lease).Release();
    }

    public static void ALoggerThatBlocksOrThrowsCostsNoLock()
    {
        using var never = new ManualResetEventSlim();
        Action<TraceLevel, string>[] loggers = [(_, _) => never.Wait(), (_, _) => throw new IOException()];
        foreach (var logger in loggers)
        {
            using var locks = Locks.Create(new() { Addresses = Rig.Address, Log = logger });
            locks.Acquire($"{Guid.NewGuid()}", Wait, Lease).Release();
        }
        never.Set();
    }

    public static async Task TheLoggerHearsOfUnfinishedTasks()
    {
        var warned = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        void Log(TraceLevel level, string message)
        {
            if (level == TraceLevel.Warning && message.Contains("WhenAll")) warned.TrySetResult();
        }
        using var locks = Locks.Create(new() { Addresses = Rig.Address, Log = Log });
        await locks.RunAsync($"{Guid.NewGuid()}", Wait, Lease, (_, _) => Task.FromResult(new[] { warned.Task }));
        await warned.Task.WaitAsync(Seconds(20));
    }

    public static async Task AStoppedServerBlocksNoCallerAndNoClose()
    {
        var (server, address) = Rig.StartServer([]);
        var locks = Locks.Create(new() { Addresses = address });
        // The server may still answer just after kill has returned. The key is held, so that it grants no waiter then.
        var key = new string('k', 128);
        var held = locks.Acquire(key, Wait, Lease);
        Rig.Run("sh", "-c", $"kill -STOP {server.Id}");
        // The requests have 10 MB, which is more than the sockets take.
        var waiters = Enumerable.Range(0, 65_537).Select(_ => locks.AcquireAsync(key, Lease, Lease)).ToList();
        Contains("already waits for 65536", (await Fails(Outcome.Busy, () => waiters[^1])).Message);
        var release = held.ReleaseAsync();
        await locks.DisposeAsync();
        await Fails(Outcome.Unconfirmed, () => release);
    }

    public static void WrongOptionsAreRefused()
    {
        LocksOptions[] wrong =
        [
            new() { Secret = "" }, new() { TlsCaFile = " " }, new() { Secret = "a", SecretFile = "b" },
            new() { Addresses = "127.1" },
        ];
        foreach (var options in wrong) Throws<ArgumentException>(() => Locks.Create(options));
        LocksOptions[] unusable =
        [
            new() { SecretFile = $"/{Secret}" }, new() { SecretFile = "/dev/zero" }, new() { TlsCaFile = "/dev/zero" },
            new() { TlsClientKeyFile = "/dev/null" }, new() { Name = new string('n', 65) },
        ];
        foreach (var options in unusable)
        {
            options.Addresses = Rig.Address;
            var error = Throws<MisconfiguredException>(() => Locks.Create(options).Acquire("k", Wait, Lease));
            True(error.Message.StartsWith("TICKETING_") && !$"{error}".Contains(Secret), error.Message);
        }
    }

    static string ErrorOf(Locks locks)
    {
        try
        {
            locks.Acquire($"{Guid.NewGuid()}", TimeSpan.Zero, Lease).Release();
            return "";
        }
        catch (LockException error)
        {
            return error.Message;
        }
    }
}
