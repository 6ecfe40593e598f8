# frozen_string_literal: true

require_relative "rig"

# Runs the README's examples as one program.
class ReadmeTest < Case
  def test_examples_run_with_the_secret_of_a_team
    secret = IO.popen([need("TEST_BINARY"), "gen-token", "--prefix", "billing/"], &:read).strip
    server = start_server("TICKETING_TOKEN" => secret)
    examples = File.read("#{CLIENT}/README.md", encoding: "UTF-8").scan(/^```ruby\n(.*?)^```/m).flatten
    program = "#{examples.join}puts outcome { locks.lock(key) { nil } }"
    run_program(program, environment: { "TICKETING_ADDRS" => server.address, "TICKETING_TOKEN" => secret }) do |output|
      first_words = output.readlines.map { |line| line.split.first }
      assert_equal %w[holding indexing indexing indexing sending Invalid], first_words
    end
  end
end
