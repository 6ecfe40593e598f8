using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace Ticketing.Tests;

/// <summary>The first connection of a process that gets little of a processor.</summary>
static class SlowProcessTests
{
    // The relay ends the first connection, as a server does after 5 s. The program would print a failed dial.
    public static void APauseInTheHandshakeIsNotBlamedOnTheServer()
    {
        using var relay = new TcpListener(IPAddress.Loopback, 0);
        relay.Start();
        var variables = new Rig().Variables;
        variables["TICKETING_ADDRS"] = relay.LocalEndpoint.ToString();
        var program = Rig.StartProgram("lock", variables);
        using (relay.AcceptTcpClient())
        {
            Rig.Signal(program.Id, Rig.Stop);
            Thread.Sleep(Seconds(5.5));
        }
        Rig.Signal(program.Id, Rig.Continue);
        _ = ForwardAsync(relay);
        Rig.Finish(program, "granted");
    }

    // The process runs for 5 ms in every 200, so its first handshake takes longer than the server allows.
    public static void AFirstCallOverTlsGetsItsLock()
    {
        if (!Rig.IsLong) return;
        var variables = Rig.StartTlsServer();
        var clock = Stopwatch.StartNew();
        var program = Rig.StartProgram("lock", new(variables) { ["WAIT"] = "5" });
        while (!program.HasExited)
        {
            Rig.Signal(program.Id, Rig.Stop);
            Thread.Sleep(195);
            Rig.Signal(program.Id, Rig.Continue);
            Thread.Sleep(5);
        }

        // On a slow processor the call waits for 15 s, of which every client warns once. No dial may have failed.
        var warning = "still waiting, but no server that grants locks is reachable: " +
            $"{variables["TICKETING_ADDRS"]}: no answer yet";
        var line = program.StandardOutput.ReadLine();
        if (clock.Elapsed >= Seconds(15) && line?.StartsWith(warning) == true) line = program.StandardOutput.ReadLine();
        Equal("granted", line);
        Rig.Finish(program);
    }

    static async Task ForwardAsync(TcpListener relay)
    {
        while (true)
        {
            using var client = await relay.AcceptTcpClientAsync();
            using var server = new TcpClient();
            await server.ConnectAsync(IPEndPoint.Parse(Rig.Address));
            var (near, far) = (client.GetStream(), server.GetStream());
            await Task.WhenAny(near.CopyToAsync(far), far.CopyToAsync(near));
        }
    }
}
