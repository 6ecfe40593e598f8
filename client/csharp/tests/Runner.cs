using System.Diagnostics;
using System.Reflection;

namespace Ticketing.Tests;

/// <summary>
/// Runs every public method of the classes named *Tests, in the folder client/csharp. A method that takes a Rig runs
/// once for each transport. `program.dll run PREFIX` selects tests. Without `run`, the tests of Test.cs run.
/// </summary>
static class Runner
{
    static int Main(string[] arguments)
    {
        if (arguments is ["program", var name]) return Programs.Run(name);
        if (arguments is not ["run", ..]) return Test.Main(arguments);

        Rig.Prepare();
        ThreadPool.SetMinThreads(64, 1); // The tests block threads of the pool.
        var tests = Find().Where(test => test.Name.StartsWith(arguments.ElementAtOrDefault(1) ?? "")).ToList();
        var failed = 0;
        Parallel.ForEach(tests, new ParallelOptions { MaxDegreeOfParallelism = 8 }, test =>
        {
            var clock = Stopwatch.StartNew();
            try
            {
                Task.Run(test.Run).WaitAsync(Seconds(Rig.IsLong ? 900 : 120)).GetAwaiter().GetResult();
            }
            catch (Exception error)
            {
                Interlocked.Increment(ref failed);
                Console.WriteLine($"FAILED {test.Name} after {clock.Elapsed}: {error}");
            }
        });
        Rig.CleanUp();
        Console.WriteLine($"{tests.Count - failed} passed, {failed} failed");
        return failed > 0 || tests.Count == 0 ? 1 : 0;
    }

    static IEnumerable<(string Name, Func<Task> Run)> Find()
    {
        foreach (var type in typeof(Runner).Assembly.GetTypes().Where(type => type.Name.EndsWith("Tests")))
        {
            foreach (var method in type.GetMethods(BindingFlags.Public | BindingFlags.Static))
            {
                var name = $"{type.Name}.{method.Name}";
                if (method.GetParameters().Length == 0)
                {
                    yield return (name, () => Call(method));
                    continue;
                }
                var startsPrograms = type == typeof(ProcessTests) || type == typeof(ExitTests);
                string[] transports = startsPrograms ? ["native", "pipe"] : ["native", "pipe", "memory"];
                foreach (var transport in transports)
                    yield return ($"{name}/{transport}", () => CallOn(method, transport));
            }
        }
    }

    static async Task CallOn(MethodInfo method, string transport)
    {
        using var rig = new Rig(transport);
        await Call(method, rig);
    }

    static Task Call(MethodInfo method, params object[] arguments) =>
        method.Invoke(null, BindingFlags.DoNotWrapExceptions, null, arguments, null) as Task ?? Task.CompletedTask;
}
