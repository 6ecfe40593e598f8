#nullable enable
using System.Diagnostics;
using Ticketing.Settings;

namespace Ticketing;

/// <summary>
/// The settings for <see cref="Locks.Create"/>. A property that is null leaves the setting to the environment variable
/// that is named beside it.
/// </summary>
public sealed class LocksOptions
{
    /// <summary>The servers as host:port, with commas between them. TICKETING_ADDRS.</summary>
    public string? Addresses { get; set; }

    /// <summary>
    /// The servers' password. Of several with commas between them, the first counts. TICKETING_TOKEN.
    /// </summary>
    public string? Secret { get; set; }

    /// <summary>A file with the secret, which is read again for each connection. TICKETING_TOKEN_FILE.</summary>
    public string? SecretFile { get; set; }

    /// <summary>A PEM file with the CA of the servers. It turns TLS on. TICKETING_TLS_CA.</summary>
    public string? TlsCaFile { get; set; }

    /// <summary>A PEM file with this client's certificate. TICKETING_TLS_CLIENT_CERT.</summary>
    public string? TlsClientCertificateFile { get; set; }

    /// <summary>A PEM file with the key of that certificate. TICKETING_TLS_CLIENT_KEY.</summary>
    public string? TlsClientKeyFile { get; set; }

    /// <summary>Turns TLS on without checking the server's certificate. TICKETING_TLS_INSECURE.</summary>
    public bool? TlsInsecure { get; set; }

    /// <summary>The name under which operators see this client: at most 64 bytes. TICKETING_NAME.</summary>
    public string? Name { get; set; }

    /// <summary>
    /// Receives the client's log, one line at a time and in a thread of its own. A line never contains a secret.
    /// While 1,000 lines wait for it, further lines are dropped. If it is null, warnings go to standard error.
    /// </summary>
    public Action<TraceLevel, string>? Log { get; set; }

    /// <summary>Returns the options as variables, so that one set of rules reads both.</summary>
    internal Dictionary<string, string> ToVariables()
    {
        var variables = new Dictionary<string, string>();
        if (Secret is not null && SecretFile is not null)
            throw new ArgumentException($"set {nameof(Secret)} or {nameof(SecretFile)}, but not both");
        if ((Secret ?? SecretFile) is not null) variables[Variables.Token] = variables[Variables.TokenFile] = "";
        Add(Variables.Addrs, Addresses, nameof(Addresses));
        Add(Variables.Token, Secret, nameof(Secret));
        Add(Variables.TokenFile, SecretFile, nameof(SecretFile));
        Add(Variables.TlsCa, TlsCaFile, nameof(TlsCaFile));
        Add(Variables.TlsClientCert, TlsClientCertificateFile, nameof(TlsClientCertificateFile));
        Add(Variables.TlsClientKey, TlsClientKeyFile, nameof(TlsClientKeyFile));
        Add(Variables.TlsInsecure, TlsInsecure?.ToString(), nameof(TlsInsecure));
        Add(Variables.Name, Name, nameof(Name));
        try
        {
            if (Addresses is not null) Settings.Addresses.ParseList(Addresses);
        }
        catch (FormatException error)
        {
            throw new ArgumentException($"{nameof(Addresses)}: {error.Message}");
        }
        return variables;

        // An empty value usually comes from a missing setting. It would choose 127.0.0.1, or turn TLS off.
        void Add(string variable, string? value, string property)
        {
            if (value is null) return;
            if (Values.Clean(value) == "") throw new ArgumentException($"{property} is empty: fill it in, or use null");
            variables[variable] = value;
        }
    }
}
