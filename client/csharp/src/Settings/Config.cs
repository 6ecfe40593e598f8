#nullable enable
using System.Reflection;
using System.Security.Cryptography;
using System.Text;

namespace Ticketing.Settings;

/// <summary>The settings of a client. The constructor reads all files, and throws if one is wrong.</summary>
internal sealed class Config
{
    private const int MaxNameBytes = 64;

    public Config(Variables variables)
    {
        UnknownVariables = variables.FindUnknown();
        HasDefaultAddress = Values.Clean(variables[Variables.Addrs]) == "";
        var list = HasDefaultAddress ? "127.0.0.1" : variables[Variables.Addrs];
        Addresses = [.. Values.Naming(Variables.Addrs, () => Settings.Addresses.ParseList(list)).Distinct()];
        Name = NameOf(Values.Trim(variables[Variables.Name]));
        ReadSecret = SecretOf(variables[Variables.Token], variables[Variables.TokenFile]);
        ReadTls = TlsOf(variables);
    }

    public string[] UnknownVariables { get; }

    public string[] Addresses { get; }

    /// <summary>No option or variable names a server.</summary>
    public bool HasDefaultAddress { get; }

    /// <summary>The name under which operators see this client.</summary>
    public byte[] Name { get; }

    /// <summary>Returns the secret, and reads its file again for that.</summary>
    public Func<Secret> ReadSecret { get; }

    /// <summary>Returns null for plaintext. Otherwise it reads the files again.</summary>
    public Func<TlsFiles?> ReadTls { get; }

    private static byte[] NameOf(string name)
    {
        if (Encoding.UTF8.GetByteCount(name) > MaxNameBytes || name.Any(char.IsControl))
            throw new FormatException($"{Variables.Name}: use at most {MaxNameBytes} bytes without control characters");
        if (name != "") return Encoding.UTF8.GetBytes(name);
        var pid = $"[{Environment.ProcessId}]";
        var place = $"{Assembly.GetEntryAssembly()?.GetName().Name ?? "dotnet"}@{Environment.MachineName}";
        var shown = place.Select(c => c is >= ' ' and <= '~' ? c : '?').Take(MaxNameBytes - pid.Length);
        return Encoding.ASCII.GetBytes(string.Concat(shown) + pid);
    }

    private static Func<Secret> SecretOf(string text, string path)
    {
        var isInVariable = Values.Trim(text) != "";
        if (SettingsFile.Named(path, Secret.MaxFileBytes) is { } file)
        {
            if (isInVariable)
                throw new FormatException($"{Variables.Token} and {Variables.TokenFile}: both are set; unset one");
            return Values.Naming(Variables.TokenFile, () => Follow(() => Secret.OfFile(file.Read())));
        }
        if (path != "" && !isInVariable)
            throw new FormatException($"{Variables.TokenFile}: it is blank; fill it in, or unset it");
        var secret = Values.Naming(Variables.Token, () => Secret.OfVariable(text));
        return () => secret;
    }

    private static Func<TlsFiles?> TlsOf(Variables variables)
    {
        var insecure = Values.Clean(variables[Variables.TlsInsecure]);
        var isInsecure = insecure != "" && Values.Naming(Variables.TlsInsecure, () => Values.ParseBoolean(insecure));
        var authorities = ReaderOf(Variables.TlsCa);
        var certificate = ReaderOf(Variables.TlsClientCert);
        var key = ReaderOf(Variables.TlsClientKey);
        if ((certificate is null) != (key is null))
            throw new FormatException($"{Variables.TlsClientCert} and {Variables.TlsClientKey}: give both or neither");
        if (!isInsecure && authorities is null && certificate is null) return () => null;
        return Follow(() => TlsFiles.Parse(authorities?.Invoke(), certificate?.Invoke(), key?.Invoke(), isInsecure));

        Func<byte[]>? ReaderOf(string variable)
        {
            var file = SettingsFile.Named(variables[variable], Pem.MaxFileBytes);
            return file is null ? null : () => Values.Naming(variable, file.Read);
        }
    }

    /// <summary>Loads files, and returns a function that loads them again or else gives the last good result.</summary>
    private static Func<T> Follow<T>(Func<T> load)
        where T : class
    {
        var last = load();
        return () =>
        {
            try
            {
                return last = load();
            }
            catch (Exception error) when (error is FormatException or CryptographicException)
            {
                return last; // The file is probably being replaced. The next connection tries again.
            }
        };
    }
}
