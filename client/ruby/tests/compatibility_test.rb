# frozen_string_literal: true

require_relative "rig"

# Ways to use the client that have only some of its parts.
class CompatibilityTest < Case
  def transport = :pipe

  def test_the_one_file_works_alone_on_the_pipe
    project = folder
    FileUtils.cp("#{CLIENT}/lib/ticketing_locks.rb", project)
    File.symlink(need("TICKETING_BINARY"), "#{project}/ticketing")
    environment = { "TICKETING_TRANSPORT" => nil, "TICKETING_BINARY" => nil, "PATH" => project }
    before = "$:[0] = #{project.dump}"
    assert_prints "true true\ntrue\n[true, true]\n", <<~'RUBY', before: before, environment: environment
      puts "#{locks.lock(key) { held?(key) }} #{locks.lead(key, limit: 60) { held?(key, :lead) }}"
      begin
        locks.once(key, round: 60) { nil }
      rescue Ticketing::Misconfigured => e
        p e.message.include?("install the gem")
      end
      require "stringio"
      $stderr = StringIO.new
      p [Ticketing::Locks.new(transport: :native).lock(key) { held?(key) }, $stderr.string.include?("pipe is used")]
    RUBY
  end

  def test_the_pipe_does_not_load_openssl
    assert_prints "nil\n", "locks.once(key, round: 60) { p defined?(OpenSSL) }"
  end
end
