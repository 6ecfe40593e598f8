#nullable enable
using System.Net.Security;
using System.Security.Authentication;
using Ticketing.Core;
using Ticketing.Settings;

namespace Ticketing.Native;

/// <summary>Starts TLS on a connection, and explains its failures.</summary>
internal static class Tls
{
    /// <summary>Returns the encrypted stream, and the bytes that bind the handshake to it.</summary>
    public static (Stream Stream, byte[] Binding) Authenticate(Stream plain, string host, TlsFiles files)
    {
        string? fault = null;
        byte[] shown = [];
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = IsValidName(host.TrimEnd('.')) ? host.TrimEnd('.') : "", // Servers refuse a final dot.
            AllowTlsResume = false,
            ClientCertificateContext = files.ClientCertificate,
            CertificateChainPolicy = Trust.PolicyFor(files.Authorities),
            RemoteCertificateValidationCallback = (_, certificate, chain, _) =>
            {
                if (certificate is null || chain is null) return false;
                shown = certificate.GetRawCertData();
                if (!files.IsInsecure) fault = Trust.FaultOf(host, chain, files.Authorities);
                return fault is null;
            },
        };
        var stream = new SslStream(plain);
        try
        {
            stream.AuthenticateAsClient(options);
        }
        catch (Exception error)
        {
            stream.Dispose();
            if (fault is null) throw;
            throw new AuthException($"TLS: the server's certificate {fault} (see TICKETING_TLS_CA)", error);
        }
        return (stream, Handshake.BindingOf(shown));
    }

    /// <summary>Returns a clearer error for a failure of TLS, or null if there is none.</summary>
    public static IOException? Explain(Exception error)
    {
        if (error is AuthException) return null;
        // .NET has no code for an alert. The message is that of the system's TLS library.
        var reason = error.GetBaseException().Message;
        if (error.InnerException is not null && reason.Contains("alert", StringComparison.OrdinalIgnoreCase))
        {
            var advice = "see TICKETING_TLS_CLIENT_CERT and TICKETING_TLS_CLIENT_KEY";
            return new AuthException($"TLS: the server says {reason} ({advice})", error);
        }
        if (error is not AuthenticationException) return null;
        return new IOException($"TLS: {reason} (if the server speaks plaintext, unset TICKETING_TLS_CA)", error);
    }

    private static bool IsValidName(string name) => name.Split('.').All(label =>
        label is [not '-', ..] && label.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_'));
}
