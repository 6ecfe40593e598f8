using System.Collections.Concurrent;
using Ticketing.Testing;

namespace Ticketing.Tests;

/// <summary>
/// Runs the code of Example.cs with a buyer that is paused past its lease. One seat is left. The example prints a line
/// between its steps, and the test pauses buyer A in one of those lines.
/// </summary>
static class ExampleTests
{
    public static async Task ABuyerThatIsPausedBetweenReadAndWriteKeepsTheSeat()
    {
        using var shop = new Shop(pauseAt: "buyer A: sees 1 free");
        var first = shop.Buy("A", untilLine: "buyer A: sees 1 free");
        True(shop.Server.Expire("seats"));
        var second = shop.Buy("B", untilLine: "buyer B: holds the lock");
        await Task.Delay(200); // B reads now, unless the transaction of A keeps it waiting.
        shop.Resume.Set();
        True(await first && !await second && shop.Stock.Free == 0);
    }

    public static async Task ABuyerThatIsPausedBeforeTheCheckIsRefused()
    {
        using var shop = new Shop(pauseAt: "buyer A: holds the lock");
        var first = shop.Buy("A", untilLine: "buyer A: holds the lock");
        True(shop.Server.Expire("seats"));
        True(await shop.Buy("B", untilLine: "buyer B: holds the lock"));
        shop.Resume.Set();
        True(!await first && shop.HasPrinted("buyer A: refused") && shop.Stock.Free == 0);
    }

    sealed class Shop(string pauseAt) : StringWriter
    {
        readonly ConcurrentQueue<string> lines = new();

        public InMemoryServer Server { get; } = new();

        public Stock Stock { get; } = new() { Free = 1 };

        public ManualResetEventSlim Resume { get; } = new();

        public override void WriteLine(string line)
        {
            lines.Enqueue(line);
            if (line.StartsWith(pauseAt)) Resume.Wait();
            if (line == "buyer B: sees 1 free") Thread.Sleep(300); // B has read stale data, and writes after A.
        }

        public Task<bool> Buy(string buyer, string untilLine)
        {
            var bought = Task.Run(() => Example.Buy(Server.CreateLocks(), Stock, buyer, Lease, this));
            Eventually(() => HasPrinted(untilLine));
            return bought;
        }

        public bool HasPrinted(string beginning) => lines.Any(line => line.StartsWith(beginning));
    }
}
