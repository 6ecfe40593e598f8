# frozen_string_literal: true

require "pathname"
require_relative "rig"

# Variables and files, against the cases that all clients share.
class SharedSettingsTest < Case
  CASES = vectors("auth/testdata/settings.json")
  Config = Native::Config

  def test_constants
    own = [Native::Values::BLANKS.join, Native::Secret::MAX_FILE_BYTES, Native::TlsContext::MAX_FILE_BYTES]
    assert_equal [CASES["blanks"].b, *CASES.values_at("secret_file_limit_bytes", "pem_file_limit_bytes")], own
  end

  def test_secrets
    path = File.join(folder, "secret")
    first = ->(row) { row["clean"].first.to_s.b }
    check("secret_variables", first) { |row| Config.new("TICKETING_TOKEN" => row["text"]).secret.clean.b }
    check("secret_files", first) do |row|
      File.binwrite(path, [row["hex"]].pack("H*"))
      Config.new("TICKETING_TOKEN_FILE" => path).secret.clean.b
    end
  end

  def test_values
    check("values", ->(row) { row["value"].b }) { |row| Native::Values.clean(row["text"]) }
    check("booleans", ->(row) { row["value"] }) { |row| Native::Values.boolean(row["text"]) }
  end

  def test_addresses
    check("addresses", ->(row) { row["addresses"] }) { |row| Config.new("TICKETING_ADDRS" => row["text"]).addresses }
    check("long_addresses", ->(row) { row["times"] }) do |row|
      Config.new("TICKETING_ADDRS" => row["unit"] * row["times"]).addresses.size
    end
    assert_equal ["a:5225"], Config.new("\ufeffTICKETING_ADDRS" => "a").addresses
  end

  def test_empty_addresses
    CASES.fetch("empty_addresses").each do |row|
      assert_match(/no address/, assert_raises(ArgumentError) { Ticketing::Locks.new(addrs: row["text"]) }.message)
      read = -> { Config.new("TICKETING_ADDRS" => row["text"]).addresses }
      next assert_raises(Native::SettingError, &read) unless row["unset_as_variable"]

      assert_equal ["127.0.0.1:5225"], read.call
    end
  end

  def test_paths
    check("paths", ->(row) { row["secret"] }) do |row|
      root = Pathname(folder)
      row["files"].each { |name, content| (root / name).tap { |file| file.dirname.mkpath }.write(content) }
      row["links"].each { |name, target| (root / name).make_symlink(target) }
      config = Config.new("TICKETING_TOKEN_FILE" => row["path"].sub("{folder}", root.to_s))
      config.secret.clean.tap do
        assert_equal "new", config.secret.clean if row["file"] && (root / row["file"]).write("new")
      end
    end
  end

  def test_names
    check("names", ->(row) { row["is"] }) do |row|
      environment = { row["name"] => "x" }
      next "misspelled" if Native::Variables.misspelled_addrs(environment)

      Native::Variables.unknown(environment).any? ? "unknown" : "ignored"
    end
  end

  def test_mistakes_name_the_variable_and_no_secret
    {
      { ADDR: "other" } => /TICKETING_ADDR is set.*rename it/, { ADDRS: "me:s3cret@a:1" } => /TICKETING_ADDRS/,
      { TOKEN: "s3cret", TOKEN_FILE: "f" } => /both are set/, { TOKEN_FILE: "s3cret" } => /_FILE: cannot read/,
      { TOKEN_FILE: "/dev/zero" } => /longer than 64 KiB/, { TLS_CA: "/dev/zero" } => /CA: .*longer than 4096 KiB/,
      { TLS_CA: "/dev/null" } => /TLS_CA: .*PEM/, { TLS_CLIENT_CERT: "c" } => /needed together/,
      { TLS_INSECURE: "perhaps" } => /INSECURE: use yes or no/, { NAME: "n" * 65 } => /TICKETING_NAME/,
      { NAME: "\xff" } => /TICKETING_NAME/, { TLS_CA: "a\0b" } => /NUL/
    }.each do |variables, message|
      environment = variables.transform_keys { |name| "TICKETING_#{name}" }
      error = assert_raises(Native::SettingError) { Config.new(environment) }
      assert_match message, error.message
      refute_includes "#{error.message} #{error.cause}", "s3cret"
    end
  end

  def test_name_of_the_client
    assert_match(/\A\S+@#{Regexp.escape(Socket.gethostname[0, 20])}.*\[#{Process.pid}\]\z/, Config.new({}).name)
    assert_equal "billing", Config.new("TICKETING_NAME" => "billing").name
  end

  def test_secret_file_is_followed
    path = File.join(folder, "secret")
    File.write(path, "old")
    config = Config.new("TICKETING_TOKEN_FILE" => path)
    secrets = ["new", "", "newer"].map { |content| File.write(path, content) && config.secret.clean }
    assert_equal %w[new new newer], secrets
  end

  def test_pipe_is_read_once
    IO.pipe do |reader, writer|
      writer.puts("piped")
      writer.close
      2.times { assert_equal "piped", Config.new("TICKETING_TOKEN_FILE" => "/dev/fd/#{reader.fileno}").secret.clean }
    end
  end

  private

  def check(section, want)
    CASES.fetch(section).each do |row|
      next assert_equal(want.call(row), yield(row), row.inspect) unless row.key?("error")

      assert_includes assert_raises(Native::SettingError, row.inspect) { yield row }.message, row["error"]
    end
  end
end

# The arguments of Locks.new.
class KeywordsTest < Case
  def test_keywords_override_variables
    server = start_server("TICKETING_TOKEN" => "s3cret-0123456789")
    secret = Pathname(folder) / "secret"
    secret.write("s3cret-0123456789\n")
    client = new_locks({ "TICKETING_ADDRS" => "127.0.0.1:1" }, addrs: [server.address], token_file: secret, name: "me")
    assert_equal(:done, client.lock(key, wait: PATIENCE) { :done })
  end

  def test_keyword_replaces_the_other_form_of_the_secret
    server = start_server("TICKETING_TOKEN" => "s3cret-0123456789")
    secret = Pathname(folder) / "secret"
    secret.write("s3cret-0123456789\n")
    forms = { "TICKETING_TOKEN_FILE" => { token: secret.read.chomp }, "TICKETING_TOKEN" => { token_file: secret } }
    forms.each do |variable, keyword|
      before = ENV.fetch(variable, nil)
      ENV[variable] = "other"
      client = Ticketing::Locks.new(addrs: server.address, **keyword)
      assert_equal(:done, client.lock(key, wait: PATIENCE) { :done })
    ensure
      client&.close
      ENV[variable] = before
    end
  end

  def test_wrong_types_do_not_show_the_value
    [{ addrs: [1] }, { token: :s3cret }, { token_file: 1 }, { tls_insecure: "no" },
     { logger: "s3cret" }].each do |keywords|
      message = assert_raises(TypeError) { Ticketing::Locks.new(**keywords) }.message
      assert_match(/\A#{keywords.keys.first}: is /, message)
      refute_includes message, "s3cret"
    end
    assert_raises(ArgumentError) { Ticketing::Locks.new(addrs: []) }
    assert_match(/keyword token:/, assert_raises(ArgumentError) { Ticketing::Locks.new(password: "x") }.message)
  end

  def test_inspect_shows_no_secret
    client = Ticketing::MemoryLocks.new(token: "s3cret")
    client.lock(key) { |lock| refute_includes [client, lock].inspect, "s3cret" }
  end

  def test_addresses_are_no_settings
    [nil, "", "10.0.0.1"].each do |text|
      assert_match(/TICKETING_ADDRS/, assert_raises(TypeError) { Ticketing::Locks.new(text) }.message)
    end
  end

  def test_wrong_words
    { addr: "ADDRS", "ADDRS" => "ADDRS", "hosts" => "ADDRS", "TICKETING_ADDR" => "ADDRS", password: "TOKEN",
      "ticketing_token" => "TOKEN", "tlsCa" => "TLS_CA", "adress" => "ADDRS" }.each do |wrong, right|
      error = assert_raises(ArgumentError) { Ticketing::Locks.new(wrong => "secret") }
      assert_match(/TICKETING_#{right}\b/, error.message)
      refute_match(/secret/, error.message)
    end
    Ticketing::Locks.new(ENV.to_h.merge("PATH" => "/bin", "https_proxy" => "", "TICKETING_TOKEN_FILE" => "f"))
  end

  def test_mistakes_in_variables
    error = assert_raises(Ticketing::Misconfigured) { new_locks(addrs: "tcp://127.0.0.1:1").lock(key) }
    assert_match(/TICKETING_ADDRS.*scheme/, error.message)
    assert_output("", /ignored: TICKETING_TOKN/) { new_locks({ "TICKETING_TOKN" => "x" }).lock(key) { nil } }
  end
end
