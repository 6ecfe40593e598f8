#nullable enable
using System.Formats.Asn1;
using System.Numerics;
using System.Security.Cryptography.X509Certificates;

namespace Ticketing.Native;

/// <summary>
/// Accepts the keys and signatures that Go accepts. .NET verifies a chain without the security level of OpenSSL, and
/// has no setting for it, so it would trust even RSA with 512 bits.
/// </summary>
internal static class Strength
{
    private const int MinRsaBits = 1024;
    private const int MinCurveBits = 224;
    private const string Ed25519 = "1.3.101.112";
    private const string RsaPss = "1.2.840.113549.1.1.10";

    /// <summary>SHA-256, SHA-384 and SHA-512: with RSA, with ECDSA, and alone as the hash of RSA-PSS.</summary>
    private static readonly string[] StrongAlgorithms =
    [
        "1.2.840.113549.1.1.11", "1.2.840.113549.1.1.12", "1.2.840.113549.1.1.13",
        "1.2.840.10045.4.3.2", "1.2.840.10045.4.3.3", "1.2.840.10045.4.3.4",
        "2.16.840.1.101.3.4.2.1", "2.16.840.1.101.3.4.2.2", "2.16.840.1.101.3.4.2.3",
    ];

    public static bool HasStrongKey(X509Certificate2 certificate)
    {
        using var rsa = certificate.PublicKey.GetRSAPublicKey();
        if (rsa is not null) // Its KeySize is rounded up to whole bytes.
        {
            var modulus = new BigInteger(rsa.ExportParameters(false).Modulus, isUnsigned: true, isBigEndian: true);
            return modulus.GetBitLength() >= MinRsaBits;
        }
        using var ecdsa = certificate.PublicKey.GetECDsaPublicKey();
        return ecdsa?.KeySize >= MinCurveBits || certificate.PublicKey.Oid.Value == Ed25519;
    }

    public static bool HasStrongSignature(X509Certificate2 certificate)
    {
        var algorithm = certificate.SignatureAlgorithm.Value;
        if (algorithm == RsaPss) algorithm = HashOfPss(certificate);
        return algorithm == Ed25519 || StrongAlgorithms.Contains(algorithm);
    }

    /// <summary>Returns null for the default, which is SHA-1. RFC 4055 has the layout of the parameters.</summary>
    private static string? HashOfPss(X509Certificate2 certificate)
    {
        var fields = new AsnReader(certificate.RawDataMemory, AsnEncodingRules.BER).ReadSequence();
        fields.ReadEncodedValue(); // the part that is signed
        var algorithm = fields.ReadSequence();
        algorithm.ReadObjectIdentifier();
        var parameters = algorithm.ReadSequence();
        var hashTag = new Asn1Tag(TagClass.ContextSpecific, 0, isConstructed: true);
        if (!parameters.HasData || parameters.PeekTag() != hashTag) return null;
        return parameters.ReadSequence(hashTag).ReadSequence().ReadObjectIdentifier();
    }
}
