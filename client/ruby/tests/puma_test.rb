# frozen_string_literal: true

require "net/http"
require_relative "rig"

# Two workers of Puma, with four threads each, take turns to count in one file.
class PumaTest < Case
  APPLICATION = <<~'RUBY'
    require "ticketing_locks"
    locks, key = Ticketing::Locks.new, ENV["KEY"]
    lead = locks.lead("#{key}-#{Process.pid}") # With preloading, the master takes this lead.
    run(lambda do |_request|
      locks.lock(key, wait: 60) do
        count = Integer(File.read("count"))
        sleep 0.002
        File.write("count", count + 1)
      end
      [200, {}, ["#{Process.pid} #{lead.key} #{lead.left.positive?}"]]
    end)
  RUBY

  def test_with_preloading
    leads, in_worker = serve(preload: true)
    assert_equal [1, ["false"]], [leads.size, in_worker]
  end

  def test_without_preloading
    leads, in_worker = serve(preload: false)
    assert_equal [2, ["true"]], [leads.size, in_worker]
  end

  private

  # Returns the names of the leads, and whether they count as held inside the workers.
  def serve(preload:)
    port = start_puma(preload)
    answers = []
    answers += request_together(port) until answers.map(&:first).uniq.size == 2
    assert_equal answers.size.to_s, File.read("#{@project}/count")
    _, leads, in_worker = answers.transpose.map(&:uniq)
    leads.each { |name| assert held?(name, :lead) }
    stop_puma
    leads.each { |name| assert_free name, :lead }
    refute_match(/WARNING|Error/, File.read("#{@project}/log"))
    [leads, in_worker]
  end

  def request_together(port)
    Array.new(12) { Thread.new { Net::HTTP.new("127.0.0.1", port, nil).get("/").body.split } }.map(&:value)
  end

  def start_puma(preload)
    need "TICKETING_ADDRS"
    skip "no gem puma" if Gem.find_files("puma.rb").empty?
    @project = folder
    File.write("#{@project}/config.ru", APPLICATION)
    File.write("#{@project}/count", "0")
    File.write("#{@project}/puma.rb", "preload_app!(#{preload})")
    command = [Gem.ruby, "-I#{CLIENT}/lib", "-rpuma/cli", "-e", "Puma::CLI.new(ARGV).run", "--",
               "--config", "puma.rb", "--bind", "tcp://127.0.0.1:0", "--workers", "2", "--threads", "4:4"]
    environment = { "KEY" => key, "RUBYOPT" => nil }
    @puma = spawn(environment, *command, chdir: @project, %i[out err] => "#{@project}/log")
    @cleanups << -> { stop_puma }
    log = eventually { File.read("#{@project}/log").then { |text| text if text.scan(/Worker \d.* booted/).size == 2 } }
    Integer(log[/127\.0\.0\.1:(\d+)/, 1])
  end

  def stop_puma
    Process.kill(:TERM, @puma) && Process.wait(@puma) if @puma
    @puma = nil
  end
end
