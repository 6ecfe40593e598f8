# frozen_string_literal: true

module Ticketing
  module Native
    # Finds the blocks of a PEM file by the rules that all clients share. OpenSSL has other rules, so it gets only DER.
    module Pem
      Block = Struct.new(:label, :der, :headers)

      class << self
        # Returns the blocks that are whole. Damaged blocks and other text are skipped.
        def blocks(content)
          label = nil # of the block that has begun
          body = []
          lines(content).each_with_object([]) do |line, found|
            if line.start_with?("-----BEGIN ") && line.end_with?("-----")
              label = line.delete_prefix("-----BEGIN ").delete_suffix("-----")
              body = []
            elsif line.start_with?("-----END ")
              found << decode(label, body) if label && line == "-----END #{label}-----"
              label = nil
            elsif label
              body << line
            end
          end.compact
        end

        private

        # A file that ends without a line break runs into the next file under cat(1).
        def lines(content)
          text = content.gsub("\ufeff".b, "")
          text.gsub("----------BEGIN ", "-----\n-----BEGIN ").scan(/[^\r\n]+/).map { |line| Values.trim(line) }
        end

        # The lines with a colon at the start of a block are its headers.
        def decode(label, lines)
          headers = lines.take_while { |line| line.include?(":") }
          base64 = lines.drop(headers.size).join.delete(" \t")
          return unless (base64.size % 4).zero? && base64.match?(%r{\A[A-Za-z0-9+/]*+={0,2}\z})

          Block.new(label, base64.unpack1("m"), headers.join("\n"))
        end
      end
    end
  end
end
