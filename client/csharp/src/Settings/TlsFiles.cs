#nullable enable
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Ticketing.Settings;

/// <summary>What the TLS files held at one moment. Without authorities, those of the system are trusted.</summary>
internal sealed record TlsFiles(
    X509Certificate2[]? Authorities, SslStreamCertificateContext? ClientCertificate, bool IsInsecure)
{
    private const string Certificate = "CERTIFICATE";
    private const string PrivateKey = "PRIVATE KEY";

    /// <summary>Reads the contents of the files. The certificate and its key are both given, or both null.</summary>
    public static TlsFiles Parse(byte[]? authorities, byte[]? certificate, byte[]? key, bool isInsecure)
    {
        var trusted = authorities is null ? null : Values.Naming(Variables.TlsCa, () => ReadAuthorities(authorities));
        if (certificate is null || key is null) return new TlsFiles(trusted, null, isInsecure);
        var chain = Values.Naming(Variables.TlsClientCert, () => ReadChain(certificate));
        var own = Values.Naming(Variables.TlsClientKey, () => JoinWithKey(chain[0], key));
        var context = SslStreamCertificateContext.Create(own, [.. chain[1..]], offline: true);
        return new TlsFiles(trusted, context, isInsecure);
    }

    /// <summary>A bundle is of use without its damaged blocks.</summary>
    private static X509Certificate2[] ReadAuthorities(byte[] content)
    {
        X509Certificate2[] authorities = [.. ReadCertificates(content).OfType<X509Certificate2>()];
        return authorities.Length > 0 ? authorities : throw Pem.Missing(Certificate);
    }

    private static X509Certificate2[] ReadChain(byte[] content)
    {
        var chain = ReadCertificates(content).Select((certificate, index) =>
            certificate ?? throw new FormatException($"certificate {index + 1} is damaged; copy the file again"))
            .ToArray();
        return chain.Length > 0 ? chain : throw Pem.Missing(Certificate);
    }

    /// <summary>Returns null in the place of a damaged certificate.</summary>
    private static IEnumerable<X509Certificate2?> ReadCertificates(byte[] content) =>
        Pem.Split(content).Where(block => block.Contains($"BEGIN {Certificate}-----")).Select(TryParseCertificate);

    private static X509Certificate2? TryParseCertificate(string block)
    {
        try
        {
            return X509Certificate2.CreateFromPem(block);
        }
        catch (CryptographicException)
        {
            return null;
        }
    }

    private static X509Certificate2 JoinWithKey(X509Certificate2 certificate, byte[] content)
    {
        var key = Pem.Split(content).FirstOrDefault(block => block.Contains($" {PrivateKey}-----"))
            ?? throw Pem.Missing(PrivateKey);
        if (key.Contains($"ENCRYPTED {PrivateKey}-----") || key.Contains("Proc-Type: 4,ENCRYPTED"))
            throw new FormatException("the key is encrypted; decrypt it with `openssl pkey`");
        using var rsa = certificate.GetRSAPublicKey();
        using var ecdsa = certificate.GetECDsaPublicKey();
        if (rsa is null && ecdsa is null)
        {
            throw new FormatException(".NET signs only with RSA and ECDSA keys, and not with Ed25519; " +
                "issue another certificate");
        }
        try
        {
            return X509Certificate2.CreateFromPem(certificate.ExportCertificatePem(), key);
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            throw new FormatException(
                "the first key is damaged, has the wrong label, or does not belong to the first certificate", error);
        }
    }
}
