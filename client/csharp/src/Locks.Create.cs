#nullable enable
using System.Diagnostics;
using System.Security.Cryptography;
using Ticketing.Native;
using Ticketing.Settings;

namespace Ticketing;

// How a client is made, and how it chooses its transport.
public sealed partial class Locks
{
    private static int hasWarnedOfVariables;

    private readonly LogQueue? logQueue;

    /// <summary>Creates a client with a transport that shares its mutex with other clients.</summary>
    internal Locks(object mutex, Transport transport)
    {
        this.mutex = mutex;
        this.transport = transport;
    }

    private Locks(Dictionary<string, string> settings, Action<TraceLevel, string>? logger)
    {
        this.settings = settings;
        if (logger is null) return;
        logQueue = new LogQueue(logger);
        log = logQueue.Add;
    }

    /// <summary>Creates a client with typed settings. It connects when the first lock is asked for.</summary>
    /// <exception cref="ArgumentException">An option is empty, or an address is not allowed.</exception>
    public static Locks Create(LocksOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        return new Locks(options.ToVariables(), options.Log);
    }

    private static bool UsesPipe(Variables variables) =>
        Values.Clean(variables[Variables.Transport]).ToLowerInvariant() switch
        {
            "native" => false,
            "pipe" => true,
            "auto" or "" => variables[Variables.Binary] != "" || FindProgram("ticketing") is not null,
            _ => throw new FormatException($"{Variables.Transport}: use native, pipe or auto"),
        };

    partial void ChooseTransport(ref Transport chosen)
    {
        try
        {
            var variables = new Variables(Environment.GetEnvironmentVariables(), settings);
            if (transport is Child || UsesPipe(variables)) return;
            var config = new Config(variables);
            WarnOf(config.UnknownVariables);
            chosen = new NativeTransport(mutex, config, log);
        }
        catch (Exception error) when (error is FormatException or CryptographicException)
        {
            throw new MisconfiguredException(error.Message, error.InnerException);
        }
    }

    private void WarnOf(string[] unknownVariables)
    {
        if (unknownVariables.Length == 0) return;
        var warning = $"unknown variables are ignored: {Escape(string.Join(", ", unknownVariables))}";
        if (unknownVariables.Any(NamesANamespace)) warning += $". {NoNamespaces}";
        if (log is not null) log(TraceLevel.Warning, warning);
        else if (Interlocked.Exchange(ref hasWarnedOfVariables, 1) == 0)
            Console.Error.WriteLine($"ticketing: {warning}");
    }
}
