using System.Net;
using System.Net.Sockets;

namespace Ticketing.Tests;

/// <summary>The first connection of a process that gets little of a processor.</summary>
static class SlowProcessTests
{
    // The relay takes one connection only, so the client must not give up its first dial.
    public static async Task APauseInTheHandshakeIsNotBlamedOnTheServer()
    {
        using var relay = new TcpListener(IPAddress.Loopback, 0);
        relay.Start();
        var variables = Rig.StartTlsServer();
        var address = IPEndPoint.Parse(variables["TICKETING_ADDRS"]);
        variables["TICKETING_ADDRS"] = relay.LocalEndpoint.ToString();
        var program = Rig.StartProgram("lock", variables);
        using var client = await relay.AcceptTcpClientAsync();
        relay.Stop();
        Rig.Signal(program.Id, Rig.Stop);
        await Task.Delay(Seconds(5.5));
        Rig.Signal(program.Id, Rig.Continue);
        using var server = new TcpClient();
        await server.ConnectAsync(address);
        _ = client.GetStream().CopyToAsync(server.GetStream());
        _ = server.GetStream().CopyToAsync(client.GetStream());
        Rig.Finish(program, "granted");
    }

    // The process runs for 5 ms in every 200, so its first handshake takes longer than the server allows.
    public static void AFirstCallOverTlsGetsItsLock()
    {
        if (!Rig.IsLong) return;
        var program = Rig.StartProgram("lock", new(Rig.StartTlsServer()) { ["WAIT"] = "5" });
        while (!program.HasExited)
        {
            Rig.Signal(program.Id, Rig.Stop);
            Thread.Sleep(195);
            Rig.Signal(program.Id, Rig.Continue);
            Thread.Sleep(5);
        }
        Rig.Finish(program, "granted");
    }
}
