#nullable enable
using System.Runtime.InteropServices;
using System.Text;

namespace Ticketing.Settings;

/// <summary>A file with a secret, a key or certificates, which may change while the program runs.</summary>
internal sealed class SettingsFile
{
    private readonly string written;
    private readonly string path;
    private readonly int maxBytes;
    private byte[]? contentOfPipe; // A pipe can be read only once.

    private SettingsFile(string written, int maxBytes)
    {
        this.written = written;
        this.maxBytes = maxBytes;
        // The program may change its directory later.
        path = Path.IsPathRooted(written) ? written : Path.Join(Environment.CurrentDirectory, written);
    }

    /// <summary>Returns null for an empty value. The value is cleaned, unless a file has exactly that name.</summary>
    public static SettingsFile? Named(string text, int maxBytes)
    {
        var name = Values.Clean(text);
        if (name != text && Path.Exists(text)) name = text;
        return name == "" ? null : new SettingsFile(name, maxBytes);
    }

    public byte[] Read()
    {
        if (contentOfPipe is not null) return contentOfPipe;
        try
        {
            const FileShare WithAll = FileShare.ReadWrite | FileShare.Delete;
            using var file = new FileStream(ResolveParents(path), FileMode.Open, FileAccess.Read, WithAll);
            using var reader = new BinaryReader(file);
            var content = reader.ReadBytes(maxBytes + 1);
            if (content.Length > maxBytes) throw new FormatException($"the file is longer than {maxBytes >> 10} KiB");
            if (!file.CanSeek) contentOfPipe = content;
            return content;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // The message of the error would show the path, which may be a misplaced secret.
            throw new FormatException($"the file cannot be read ({error.GetType().Name}): {Advice()}");
        }
    }

    /// <summary>.NET removes "folder/.." from a path as text, which is wrong if the folder is a link.</summary>
    private static string ResolveParents(string path)
    {
        var last = path.LastIndexOf("/../", StringComparison.Ordinal);
        if (last < 0 || OperatingSystem.IsWindows() || path.Contains('\0')) return path;
        var resolved = new byte[4097];
        if (RealPath(Encoding.UTF8.GetBytes($"{path[..last]}/..\0"), resolved) == 0)
            throw new DirectoryNotFoundException();
        return Encoding.UTF8.GetString(resolved, 0, Array.IndexOf(resolved, (byte)0)) + path[(last + 3)..];
    }

    [DllImport("libc", EntryPoint = "realpath")]
    private static extern nint RealPath(byte[] path, [Out] byte[] resolved);

    private string Advice()
    {
        if (written.StartsWith("-----BEGIN", StringComparison.Ordinal))
            return "this is PEM text; give the path of a file that holds it";
        if (written.StartsWith('~') || written.AsSpan().ContainsAny('$', '%'))
            return "~, $ and % are not expanded; write the whole path";
        return "check the path and its permissions";
    }
}
