# frozen_string_literal: true

# How keys and other foreign text appear in messages.
module Ticketing
  ESCAPES = { "\a" => "a", "\b" => "b", "\t" => "t", "\n" => "n", "\v" => "v", "\f" => "f", "\r" => "r",
              '"' => '"', "\\" => "\\" }.freeze
  private_constant :ESCAPES

  # Returns a key as the command `ticketing` shows it. Characters that a terminal would hide or obey are escaped.
  def self.escape(key) # :nodoc:
    key.dup.force_encoding(Encoding::UTF_8).each_char.map do |char|
      next char.bytes.map { |byte| format("\\x%02x", byte) }.join unless char.valid_encoding?
      next "\\#{ESCAPES[char]}" if ESCAPES.key?(char)
      next char if char.match?(/[\p{L}\p{M}\p{N}\p{P}\p{S} ]/)
      next format("\\x%02x", char.ord) if char.ascii_only?

      format(char.ord > 0xffff ? "\\U%08x" : "\\u%04x", char.ord)
    end.join
  end
end
