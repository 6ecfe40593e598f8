# frozen_string_literal: true

module Ticketing
  module Native
    # Gives the blocks of a PEM file to OpenSSL. Ruby 3.0 can read only one certificate at a time.
    module Pem
      CERTIFICATE = /^-----BEGIN CERTIFICATE-----\n[^-]*+-----END CERTIFICATE-----$/
      PRIVATE_KEY = /^-----BEGIN [A-Z ]*PRIVATE KEY-----\n(?:[^-]++|-(?!-))*+-----END [A-Z ]*PRIVATE KEY-----$/

      class << self
        # Returns the certificates of a file of CAs. A damaged block is skipped, so that the other CAs still count.
        def authorities(content)
          certificates = normalise(content).scan(CERTIFICATE).filter_map do |block|
            OpenSSL::X509::Certificate.new(block)
          rescue OpenSSL::X509::CertificateError
            nil
          end
          certificates.empty? ? raise(missing("CERTIFICATE")) : certificates.uniq(&:to_der)
        end

        # Returns a certificate and its intermediates. Raises SettingError, or OpenSSL's error for a damaged block.
        def chain(content)
          blocks = normalise(content).scan(CERTIFICATE)
          raise missing("CERTIFICATE") if blocks.empty?

          blocks.map { |block| OpenSSL::X509::Certificate.new(block) }
        end

        # Returns the first key. Raises as #chain does.
        def private_key(content)
          block = normalise(content)[PRIVATE_KEY]
          raise missing("PRIVATE KEY") unless block
          raise SettingError, "the key is encrypted; decrypt it with `openssl pkey`" if block.match?(/[ ,]ENCRYPTED/)

          OpenSSL::PKey.read(block, "") # Without a password, OpenSSL might ask the terminal for one.
        end

        private

        # Removes what editors leave: byte order marks, other line ends, indentation and blank lines. A file that ends
        # without a line break runs into the next file under cat(1).
        def normalise(content)
          text = content.gsub("\ufeff".b, "").gsub("----------BEGIN ", "-----\n-----BEGIN ")
          lines = text.scan(/[^\r\n]+/).map { |line| Values.trim(line) }
          lines.reject(&:empty?).join("\n")
        end

        def missing(label)
          SettingError.new("a file has no usable block `-----BEGIN #{label}-----`; it must be PEM, saved as UTF-8, " \
                           "with its line breaks")
        end
      end
    end
  end
end
