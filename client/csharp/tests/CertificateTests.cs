using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Ticketing.Core;
using Ticketing.Native;
using Ticketing.Settings;

namespace Ticketing.Tests;

/// <summary>Host names, authorities and PEM files, against the cases that all clients share.</summary>
static class CertificateTests
{
    const string Cases = "auth/testdata/certificates.json";

    public static void HostNames() => Judge("host_names");

    public static void Authorities() => Judge("authorities");

    public static void CaFiles() => Judge("ca_files");

    public static void ClientFiles() => Judge("client_files");

    // A chain that ends in an intermediate CA is incomplete for .NET. Its signatures must still be verified.
    public static void ADamagedSignatureBelowAnIntermediateIsRefused()
    {
        var cases = VectorTests.Load(Cases);
        var leaf = X509Certificate2.CreateFromPem((string)cases["blocks"]["below_intermediate"]).RawData;
        leaf[^1] ^= 1;
        cases["blocks"]["damaged"] = $"{new string(PemEncoding.Write("CERTIFICATE", leaf))}\n";
        foreach (var chain in new[] { """["damaged"]""", """["damaged", "intermediate", "root"]""" })
        {
            var row = JsonNode.Parse($$"""{"ca": "{intermediate}", "server": {{chain}}}""");
            Equal("distrusted", Connect(cases, row, StartServer()).Result);
        }
    }

    public static void TheConstraintsOfAnIntermediateAnchorCount()
    {
        var (cases, server) = (VectorTests.Load(Cases), StartServer());
        foreach (var anchor in new[] { "for_other_domain", "for_clients", "that_is_no_ca" })
        {
            var row = JsonNode.Parse($$"""{"ca": "{intermediate_{{anchor}}}", "server": ["below_intermediate"]}""");
            Equal("distrusted", Connect(cases, row, server).Result, anchor);
        }
    }

    // The shared cases lack this one, because Go cannot even parse the certificate.
    public static void AnIntermediateOnAWeakCurveIsRefused()
    {
        var row = JsonNode.Parse("""{"ca": "{rsa_root}", "server": ["below_ec_112", "ec_112_intermediate"]}""");
        Equal("distrusted", Connect(VectorTests.Load(Cases), row, StartServer()).Result);
    }

    // The shared cases lack this one, because Go knows none of these algorithms.
    public static void RareButStrongAlgorithmsAreAccepted()
    {
        var row = JsonNode.Parse("""
            {"ca": "{ed448_root}", "server": ["sha3", "sha224_intermediate", "pss_intermediate"]}
            """);
        var (result, message) = Connect(VectorTests.Load(Cases), row, StartServer());
        Equal("connects", result, message);
    }

    public static void WithoutACaFileAPrivateCaIsNotTrusted()
    {
        var row = JsonNode.Parse("""
            {"server": ["server", "root"], "client_cert": "{client}", "client_key": "{client_key}"}
            """);
        Equal("distrusted", Connect(VectorTests.Load(Cases), row, StartServer(), hasCaFile: false).Result);
    }

    static Process StartServer() => Rig.Start(["python3", "tests/tls_server.py"]);

    static void Judge(string list)
    {
        var (cases, server) = (VectorTests.Load(Cases), StartServer());
        VectorTests.Each(Cases, list, row =>
        {
            var (result, message) = Connect(cases, row, server);
            if (result != "connects" && (string)row["refused_by"]?["csharp"] is { } words)
            {
                Contains(words, message);
                return;
            }
            var mayConnect = row["accepted_by"]?.AsArray().Any(name => (string)name == "csharp") == true;
            if (result == "connects" && mayConnect) return;
            Equal((string)row["result"], result, message);
            Contains((string)row["says"] ?? "", message);
        });
    }

    static (string Result, string Message) Connect(JsonNode cases, JsonNode row, Process server, bool hasCaFile = true)
    {
        var (folder, blocks) = (Rig.NewFolder(), cases["blocks"]);
        JsonNode Field(string name) => row[name] ?? cases["defaults"][name];
        string Save(string field)
        {
            if (Field(field) is null) return "";
            var text = Regex.Replace((string)Field(field), @"\{(\w+)\}", match => (string)blocks[match.Groups[1].Value]
                ?? string.Concat(Enumerable.Repeat((string)Field("repeated"), (int)Field("times"))));
            var encoding = Encoding.GetEncoding((string)Field("encoding"));
            File.WriteAllBytes(Path.Join(folder, field), encoding.GetBytes(text));
            return Path.Join(folder, field);
        }

        Config config;
        try
        {
            config = VectorTests.ConfigOf(new()
            {
                [Variables.TlsCa] = hasCaFile ? Save("ca") : "",
                [Variables.TlsClientCert] = Save("client_cert"),
                [Variables.TlsClientKey] = Save("client_key"),
            });
        }
        catch (FormatException unusable)
        {
            return ("unusable", unusable.Message);
        }
        server.StandardInput.WriteLine(new JsonObject
        {
            ["pem"] =
                string.Concat(Field("server").AsArray().Select(name => blocks[(string)name])) + blocks["server_key"],
            ["client_ca"] = row["client_cert"] is null ? "" : (string)blocks["root"],
        }.ToJsonString());
        using var connection =
            new Connection(new IPEndPoint(IPAddress.Loopback, int.Parse(server.StandardOutput.ReadLine())));
        var error = Throws<IOException>(() => connection.Open((string)Field("host"), config.ReadTls(), [], []));
        if (error.Message.Contains("says \"trusted")) return ("connects", "");
        return (error is AuthException ? "distrusted" : "failed", error.Message);
    }
}
