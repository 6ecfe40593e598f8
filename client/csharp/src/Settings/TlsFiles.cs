#nullable enable
using System.Formats.Asn1;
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
        var blocks = Pem.ReadBlocks(content).Where(block => block is { Label: Certificate, Headers: "" });
        X509Certificate2[] authorities = [.. blocks.Select(TryParseCertificate).OfType<X509Certificate2>()];
        return authorities.Length > 0 ? authorities : throw Pem.Missing(Certificate);
    }

    private static X509Certificate2[] ReadChain(byte[] content)
    {
        var chain = Pem.ReadBlocks(content).Where(block => block.Label == Certificate).Select((block, index) =>
            TryParseCertificate(block)
            ?? throw new FormatException($"certificate {index + 1} is damaged; copy the file again")).ToArray();
        return chain.Length > 0 ? chain : throw Pem.Missing(Certificate);
    }

    /// <summary>Returns null unless the block is one certificate with nothing behind it.</summary>
    private static X509Certificate2? TryParseCertificate(Pem block)
    {
        try
        {
            var isOneValue = AsnDecoder.TryReadEncodedValue(
                block.Der, AsnEncodingRules.DER, out var tag, out _, out _, out var length);
            if (!isOneValue || tag != Asn1Tag.Sequence || length != block.Der.Length) return null;
            return X509Certificate2.CreateFromPem(PemEncoding.Write(Certificate, block.Der));
        }
        catch (Exception error) when (error is CryptographicException or AsnContentException)
        {
            return null;
        }
    }

    private static X509Certificate2 JoinWithKey(X509Certificate2 certificate, byte[] content)
    {
        var key = Pem.ReadBlocks(content)
            .FirstOrDefault(block => $" {block.Label}".EndsWith($" {PrivateKey}", StringComparison.Ordinal))
            ?? throw Pem.Missing(PrivateKey);
        if ((key.Label + key.Headers).Contains("ENCRYPTED"))
            throw new FormatException("the key is encrypted; decrypt it with `openssl pkey`");
        using var rsa = certificate.GetRSAPublicKey();
        using var ecdsa = certificate.GetECDsaPublicKey();
        if (rsa is null && ecdsa is null)
        {
            throw new FormatException(".NET signs only with RSA and ECDSA keys, and not with Ed25519; " +
                "issue another certificate");
        }
        Exception? failure = null;
        // Some tools write the wrong label, so each format is tried.
        foreach (var label in new[] { PrivateKey, rsa is null ? $"EC {PrivateKey}" : $"RSA {PrivateKey}" })
        {
            try
            {
                return X509Certificate2.CreateFromPem(
                    certificate.ExportCertificatePem(), PemEncoding.Write(label, key.Der));
            }
            catch (Exception error) when (error is CryptographicException or ArgumentException)
            {
                failure ??= error;
            }
        }
        throw new FormatException("the first key is damaged, or does not belong to the first certificate", failure);
    }
}
