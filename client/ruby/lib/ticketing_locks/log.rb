# frozen_string_literal: true

require "io/wait"

module Ticketing
  # Passes lines to the program's logger. That happens in threads of their own, because a logger may block, may take
  # a lock, and cannot write inside +trap+. Such lines are rare.
  class Log # :nodoc:
    MAX_WAITING = 100 # While so many lines wait for a logger that blocks, further lines are dropped.

    # The logger of a program that gives none.
    module Default
      def self.info(_line) = nil

      # A write to a full pipe would stop all threads, and with them the extension of leads.
      def self.warn(line)
        Kernel.warn(line) if !$stderr.is_a?(IO) || $stderr.wait_writable(0)
      end
    end

    def initialize(logger)
      unless logger.nil? || (logger.respond_to?(:info) && logger.respond_to?(:warn))
        raise TypeError, "logger: is a Logger, or another object with the methods info and warn, not #{logger.class}"
      end

      @logger = logger
      @threads = []
    end

    def info(line)
      write(:info, line) unless @logger.equal?(Default)
    end

    def warn(line)
      write(:warn, line)
    end

    # Gives the logger a second to write the remaining lines.
    def join
      @threads.last&.join(1) unless @threads.include?(Thread.current)
    end

    private

    def write(level, line)
      return unless @logger && Thread.main.alive?

      @threads.select!(&:alive?)
      earlier = @threads.last
      return if @threads.size >= MAX_WAITING

      # An exit waits for a line to standard error, because a program that has lost its lead often ends at once.
      interrupts = @logger.equal?(Default) ? :never : :immediate
      thread = Ticketing.background("log", interrupts: interrupts) do
        earlier&.join
        @logger.public_send(level, "ticketing: #{line}")
      rescue StandardError => e
        Kernel.warn "ticketing: the logger has failed: #{e.message}"
      end
      @threads << thread
    rescue ThreadError
      warn_without_thread(line) if level == :warn
    end

    # The program's logger may block, so a program that has too many threads gets its warnings on standard error.
    def warn_without_thread(line)
      Default.warn("ticketing: #{line}")
    rescue StandardError
      nil # The program loses the line, and keeps its locks.
    end
  end
  private_constant :Log
end
