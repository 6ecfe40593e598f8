# frozen_string_literal: true

module Ticketing
  # Loads and starts the native transport on demand. Programs on the pipe are spared the time that OpenSSL takes to
  # load.
  module NativeLoader
    class << self
      # Returns whether the pipe has a program to run. The native transport is the default only if it has none.
      def finds_binary?(settings)
        binary, path = %w[TICKETING_BINARY PATH].map { |name| settings.fetch(name) { ENV[name] }.to_s }
        !binary.empty? || !Settings.find_in_path("ticketing", path).nil?
      end

      def load_files
        begin
          require_relative "native"
        rescue ThreadError # RubyGems cannot load a file inside trap.
          Thread.new { require_relative "native" }.tap { |thread| thread.report_on_exception = false }.join
        end
      rescue LoadError => e
        raise Misconfigured, "the native transport cannot be loaded (#{e.message}): install Ruby with OpenSSL, or " \
                             "install ticketing and set TICKETING_TRANSPORT=pipe"
      end

      def start(settings, monitor, log)
        load_files
        Native::NativeTransport.new(environment(settings), monitor, log)
      end

      private

      # Returns the environment with the settings. As in Process.spawn, nil unsets a variable.
      def environment(settings)
        ENV.to_h.merge(settings).compact.to_h do |name, value|
          [name, String.try_convert(value) || raise(TypeError, "the setting #{name} is a String, not #{value.class}")]
        end
      end
    end
  end
  private_constant :NativeLoader
end
