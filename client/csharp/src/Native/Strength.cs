#nullable enable
using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;

namespace Ticketing.Native;

/// <summary>
/// Accepts only strong keys and signatures. .NET verifies a chain without the security level of OpenSSL, and has no
/// setting for it, so it would trust even RSA with 512 bits. The smallest keys are those that Go accepts.
/// </summary>
internal static class Strength
{
    private const int MinRsaBits = 1024;
    private const int MinCurveBits = 224;
    private const string Rsa = "1.2.840.113549.1.1.1";
    private const string RsaPss = "1.2.840.113549.1.1.10";
    private const string Ed25519 = "1.3.101.112";
    private const string Ed448 = "1.3.101.113";
    private const string EcdsaWithSha2 = "1.2.840.10045.4.3.";

    /// <summary>This branch has the hashes SHA-2 and SHA-3, and the signatures with SHA-3.</summary>
    private const string Nist = "2.16.840.1.101.3.4.";

    private static readonly string[] RsaWithSha2 =
        ["1.2.840.113549.1.1.11", "1.2.840.113549.1.1.12", "1.2.840.113549.1.1.13", "1.2.840.113549.1.1.14"];

    public static bool HasStrongKey(X509Certificate2 certificate)
    {
        var key = certificate.PublicKey;
        if (key.Oid.Value is Rsa or RsaPss) // .NET reads no key of RSA-PSS, and rounds a KeySize up to whole bytes.
        {
            var fields = new AsnReader(key.EncodedKeyValue.RawData, AsnEncodingRules.BER).ReadSequence();
            var modulus = fields.ReadInteger();
            return modulus.GetBitLength() >= MinRsaBits;
        }
        using var ecdsa = key.GetECDsaPublicKey();
        return ecdsa?.KeySize >= MinCurveBits || key.Oid.Value is Ed25519 or Ed448;
    }

    public static bool HasStrongSignature(X509Certificate2 certificate)
    {
        var algorithm = certificate.SignatureAlgorithm.Value;
        if (algorithm == RsaPss) algorithm = HashOfPss(certificate);
        if (algorithm is null) return false;
        return algorithm is Ed25519 or Ed448
            || RsaWithSha2.Contains(algorithm)
            || algorithm.StartsWith(EcdsaWithSha2, StringComparison.Ordinal)
            || algorithm.StartsWith(Nist, StringComparison.Ordinal);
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
