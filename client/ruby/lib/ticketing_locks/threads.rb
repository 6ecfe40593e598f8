# frozen_string_literal: true

# The client's own threads, and the masks that say when another thread may interrupt a call.
module Ticketing
  DEFER_INTERRUPTS = { Object => :never }.freeze
  ALLOW_INTERRUPTS = { Object => :immediate }.freeze
  private_constant :DEFER_INTERRUPTS, :ALLOW_INTERRUPTS

  # Starts a thread of the client. +interrupts+ says when Thread#kill takes effect, as in Thread.handle_interrupt.
  def self.background(name, interrupts: :immediate, &block) # :nodoc:
    Thread.handle_interrupt(DEFER_INTERRUPTS) do
      thread = Thread.new { Thread.handle_interrupt(Object => interrupts) { block.call } }
      thread.name = "ticketing #{name}"
      thread.thread_variable_set(:fork_safe, true) # Puma warns of other threads that start before its fork.
      thread
    end
  end
end
