using System.Diagnostics;
using System.Reflection;

namespace Ticketing.Tests;

/// <summary>
/// Runs every public method of the classes named *Tests, in the folder client/csharp. A method that takes a Rig runs
/// against a server, and if it can against the stand-in too. `program.dll PREFIX` selects tests.
/// </summary>
static class Runner
{
    static int Main(string[] arguments)
    {
        if (arguments is ["program", var name]) return Programs.Run(name);

        Rig.Prepare();
        ThreadPool.SetMinThreads(64, 1); // The tests block threads of the pool.
        var tests = Find().Where(test => test.Name.StartsWith(arguments.FirstOrDefault() ?? "")).ToList();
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
                yield return ($"{name}/server", () => CallOn(method, isInMemory: false));
                var startsPrograms = type == typeof(ProcessTests) || type == typeof(ExitTests);
                if (!startsPrograms) yield return ($"{name}/memory", () => CallOn(method, isInMemory: true));
            }
        }
    }

    static async Task CallOn(MethodInfo method, bool isInMemory)
    {
        using var rig = new Rig(isInMemory);
        await Call(method, rig);
    }

    static Task Call(MethodInfo method, params object[] arguments) =>
        method.Invoke(null, BindingFlags.DoNotWrapExceptions, null, arguments, null) as Task ?? Task.CompletedTask;
}
