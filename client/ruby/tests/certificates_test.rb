# frozen_string_literal: true

require_relative "rig"

# Host names, authorities and PEM files, against the cases that all clients share. Each case is a real TLS handshake.
class CertificatesTest < Case
  CASES = vectors("auth/testdata/certificates.json")
  BLOCKS = CASES.fetch("blocks")

  # Stands for the router, and keeps the error of the connection.
  Recorder = Struct.new(:commands, :error) do
    def router = self
    def wake_by(_time) = nil
    def failed(_connection, failure, *, **) = self.error = failure
  end

  %w[host_names authorities ca_files client_files].each do |section|
    define_method("test_#{section}") { CASES.fetch(section).each { |row| check(CASES["defaults"].merge(row)) } }
  end

  private

  def check(row)
    result, message = connect(row)
    return if result == "connects" && row["accepted_by"]&.include?("ruby")

    cause = row.dig("refused_by", "ruby") unless result == "connects"
    assert_includes cause ? %w[distrusted unusable] : [row["result"]], result, "#{row['name']}: #{message}"
    assert_includes message, cause || row["says"].to_s, row["name"]
  end

  def connect(row)
    files = row.slice("ca", "client_cert", "client_key")
    config = Native::Config.new(files.to_h { |name, template| ["TICKETING_TLS_#{name.upcase}", save(row, template)] })
    TCPServer.open("127.0.0.1", 0) do |listener|
      server = Thread.new { serve(listener.accept, row) }
      error = dial(config, row["host"], "127.0.0.1:#{listener.addr[1]}")
      server.join
      next ["connects", ""] if error.message.include?("no Ticketing server")

      [error.is_a?(Native::Refused) ? "distrusted" : "fails", error.message]
    end
  rescue Native::SettingError => e
    ["unusable", e.message]
  end

  def dial(config, host, target)
    peer = Native::Peer.new(Native::Address.join(host, 1), hinted: false)
    recorder = Recorder.new([[:connect, Native::Connection.new(peer, target)]])
    network = Native::Network.new(recorder, config, nil)
    network.flush
    until recorder.error
      ready = IO.select(network.sockets, network.blocked_sockets, nil, PATIENCE)
      ready.flatten.each { |socket| network.attend(socket) }
    end
    recorder.error
  ensure
    network.close
  end

  def serve(socket, row)
    session = OpenSSL::SSL::SSLSocket.new(socket, server_context(row))
    session.accept.write("hello\n")
    session.read
  rescue OpenSSL::SSL::SSLError, SystemCallError
    nil
  ensure
    socket.close
  end

  def server_context(row)
    context = OpenSSL::SSL::SSLContext.new
    context.security_level = 0 # The server must show weak certificates too.
    own, *chain = row["server"].map { |name| OpenSSL::X509::Certificate.new(BLOCKS.fetch(name)) }
    context.add_certificate(own, OpenSSL::PKey.read(BLOCKS["server_key"]), chain)
    return context unless row["client_cert"]

    context.verify_mode = OpenSSL::SSL::VERIFY_PEER | OpenSSL::SSL::VERIFY_FAIL_IF_NO_PEER_CERT
    context.cert_store = OpenSSL::X509::Store.new.add_cert(OpenSSL::X509::Certificate.new(BLOCKS["root"]))
    context
  end

  def save(row, template)
    parts = BLOCKS.merge("repeated" => row["repeated"] * row["times"])
    text = template.gsub(/\{\w+\}/) { |name| parts.fetch(name[1...-1]) }
    content = text.encode(row["encoding"].sub("latin1", "iso-8859-1"))
    File.join(folder, "file.pem").tap { |path| File.binwrite(path, content) }
  end
end
