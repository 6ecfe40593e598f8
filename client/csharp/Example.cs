// Three seats, five buyers. The lock makes them take turns. The fencing token protects the stock from a buyer that
// was paused past the end of its lease.
using System;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Ticketing;

// Stands for a row in your database. client/fence/README.md has the SQL for each step.
class Stock
{
    public int Free = 3;
    readonly SemaphoreSlim rowLock = new SemaphoreSlim(1);
    ulong fence;

    // Runs the work in one transaction, whose first step checks the fencing token. Do all reads and writes inside it:
    // what was read before the check may be older than the work of a later holder. Returns false for a stale token.
    public async Task<bool> TransactionAsync(ulong token, Action work)
    {
        await rowLock.WaitAsync();
        try
        {
            if (token < fence) return false;
            fence = token;
            work();
            return true;
        }
        finally
        {
            rowLock.Release();
        }
    }
}

static class Example
{
    // Returns whether the buyer has bought a seat.
    //
    // The two lines printed under the lock only show the order of events. Leave them out of a real program,
    // where a write that blocks would delay the commit and the release.
    public static async Task<bool> Buy(Locks locks, Stock stock, string buyer, TimeSpan lease, TextWriter log)
    {
        var bought = false;
        var accepted = false;
        try
        {
            await locks.RunAsync("seats", TimeSpan.FromSeconds(10), lease, async (held, stop) =>
            {
                log.WriteLine($"buyer {buyer}: holds the lock with token {held.Token}");
                accepted = await stock.TransactionAsync(held.Token, () =>
                {
                    var free = stock.Free;
                    log.WriteLine($"buyer {buyer}: sees {free} free");
                    bought = free > 0;
                    if (bought) stock.Free = free - 1;
                });
            });
        }
        catch (LockException e) when (e.Outcome == Outcome.NotHeld)
        {
            if (bought) log.WriteLine($"buyer {buyer}: the lease ended early, but the sale was fenced and counts");
        }
        if (!accepted) log.WriteLine($"buyer {buyer}: refused, because a later holder has used the stock");
        return bought;
    }

    static void Main()
    {
        using (var locks = new Locks())
        {
            var stock = new Stock();
            var names = new[] { "1", "2", "3", "4", "5" };
            var buyers = names.Select(buyer => Buy(locks, stock, buyer, TimeSpan.FromSeconds(30), Console.Out));
            Console.WriteLine("{0} seats sold", Task.WhenAll(buyers).Result.Count(bought => bought));
        }
    }
}
