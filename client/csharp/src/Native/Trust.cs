#nullable enable
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Ticketing.Native;

/// <summary>
/// Decides whether a server's certificate is trusted, by the rules that all clients share. .NET builds and verifies the
/// chain. Its own verdict is not used, because it trusts a name in the CN, and trusts no anchor other than a root.
/// </summary>
internal static class Trust
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";
    private const X509ChainStatusFlags NoRoot = X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;

    /// <summary>Returns a policy that fetches nothing. Without authorities, those of the system are trusted.</summary>
    public static X509ChainPolicy PolicyFor(X509Certificate2[]? authorities)
    {
        var policy = new X509ChainPolicy
        {
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
            ApplicationPolicy = { new Oid(ServerAuthentication) },
        };
        if (authorities is null) return policy;
        policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        policy.CustomTrustStore.AddRange(authorities);
        return policy;
    }

    /// <summary>Says what is wrong with a chain that was built by that policy, or returns null.</summary>
    public static string? FaultOf(string host, X509Chain chain, X509Certificate2[]? authorities)
    {
        var elements = chain.ChainElements.ToList();
        var anchor = authorities is null
            ? elements.Count - 1
            : elements.FindIndex(element => authorities.Any(authority => AreEqual(authority, element.Certificate)));
        if (anchor < 0) return "is not signed by a trusted CA";
        var now = DateTime.UtcNow;
        for (var i = 0; i <= anchor; i++)
        {
            var certificate = elements[i].Certificate;
            var excused = authorities is null ? X509ChainStatusFlags.NoError : NoRoot;
            var faults = elements[i].ChainElementStatus.Where(status => (status.Status & ~excused) != 0).ToList();
            if (faults.Count > 0)
                return $"is not valid: {faults[0].StatusInformation.Trim()} at {Messages.Escape(certificate.Subject)}";
            // OpenSSL does not look at the dates of the last certificate of a chain that has no root.
            if (now < certificate.NotBefore.ToUniversalTime() || now > certificate.NotAfter.ToUniversalTime())
                return $"is not valid: {Messages.Escape(certificate.Subject)} has expired, or is not valid yet";
            if (i < anchor && !Strength.HasStrongSignature(certificate))
                return "has a signature with SHA-1, or another weak or unknown algorithm, in its chain: use SHA-256";
            if (!Strength.HasStrongKey(certificate))
                return $"has a weak or unknown key at {Messages.Escape(certificate.Subject)}: use P-256 or RSA-2048";
            // OpenSSL takes a root for a CA by its keyUsage alone.
            if (i > 0 && certificate.Version >= 3 && !IsAuthority(certificate))
                return "has an issuer whose basicConstraints do not make it a CA";
        }
        return FaultOfName(host, elements[0].Certificate);
    }

    private static bool AreEqual(X509Certificate2 a, X509Certificate2 b) =>
        a.RawDataMemory.Span.SequenceEqual(b.RawDataMemory.Span);

    private static bool IsAuthority(X509Certificate2 certificate) =>
        certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(limits => limits.CertificateAuthority);

    private static string? FaultOfName(string host, X509Certificate2 certificate)
    {
        var extensions = certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().ToList();
        var names = extensions.SelectMany(extension => extension.EnumerateDnsNames()).ToList();
        var addresses = extensions.SelectMany(extension => extension.EnumerateIPAddresses()).ToList();
        if (IsCertified(host, certificate, names)) return null;
        var all = string.Join(", ", names.Concat(addresses.Select(address => address.ToString())));
        return $"is valid for {(all == "" ? "no name" : Messages.Escape(all))}, not for {host}: " +
            "the host must be in its subjectAltName, and the CN does not count";
    }

    private static bool IsCertified(string host, X509Certificate2 certificate, List<string> names)
    {
        // .NET would ignore a final dot in the certificate, which the other clients do not.
        var ignoringCase = StringComparer.OrdinalIgnoreCase;
        if (names.Contains($"{host}.", ignoringCase) && !names.Contains(host, ignoringCase)) return false;
        if (IPAddress.TryParse(host, out var ip) && ip.IsIPv4MappedToIPv6) host = ip.MapToIPv4().ToString();
        try
        {
            return certificate.MatchesHostname(host, allowWildcards: true, allowCommonName: false);
        }
        catch (ArgumentException) // .NET takes the host for no valid name.
        {
            return false;
        }
    }
}
