# frozen_string_literal: true

module Ticketing
  module Native
    # Makes OpenSSL's context from the contents of PEM files.
    module TlsContext
      MAX_FILE_BYTES = 4 << 20
      PARTIAL_CHAIN = 0x80000 # X509_V_FLAG_PARTIAL_CHAIN, which older versions of Ruby do not name
      SECURITY_LEVEL = 2 # refuses signatures with SHA-1

      class << self
        # Each content may be nil. Raises SettingError.
        def build(authorities:, certificates:, keys:, insecure:)
          context = OpenSSL::SSL::SSLContext.new
          context.min_version = OpenSSL::SSL::TLS1_2_VERSION
          context.security_level = [context.security_level, SECURITY_LEVEL].max
          context.verify_mode = insecure ? OpenSSL::SSL::VERIFY_NONE : OpenSSL::SSL::VERIFY_PEER
          context.verify_callback = ServerIdentity.method(:verify_issuer) unless insecure
          context.cert_store = store(authorities) if authorities || !insecure
          add_pair(context, certificates, keys) if certificates && keys
          context.tap(&:setup)
        rescue OpenSSL::OpenSSLError => e
          raise SettingError, "OpenSSL cannot use the files, because a block is damaged or too weak: #{e.message}"
        end

        private

        def store(content)
          store = OpenSSL::X509::Store.new
          store.flags = PARTIAL_CHAIN # An intermediate CA may be trusted, as in the other clients.
          return store.tap(&:set_default_paths) unless content

          blocks = Pem.blocks(content).uniq.select { |block| block.label == "CERTIFICATE" && block.headers.empty? }
          certificates = blocks.filter_map { |block| certificate(block.der) }
          raise missing("CERTIFICATE") if certificates.empty?

          certificates.each { |certificate| store.add_cert(certificate) }
          store
        end

        # Returns nil for a damaged certificate. OpenSSL would ignore bytes that follow a certificate.
        def certificate(der)
          certificate = OpenSSL::X509::Certificate.new(der)
          certificate if certificate.to_der == der
        rescue OpenSSL::X509::CertificateError
          nil
        end

        def add_pair(context, certificates, keys)
          blocks = Pem.blocks(certificates).select { |block| block.label == "CERTIFICATE" }
          raise missing("CERTIFICATE") if blocks.empty?

          own, *intermediates = blocks.map { |block| OpenSSL::X509::Certificate.new(block.der) }
          key = private_key(keys)
          raise SettingError, "the first key does not belong to the first certificate" unless own.check_private_key(key)

          context.add_certificate(own, key, intermediates)
        rescue ArgumentError => e # The block has a public key.
          raise SettingError, "the first key cannot be used: #{e.message}"
        end

        def private_key(content)
          block = Pem.blocks(content).find { |candidate| " #{candidate.label}".end_with?(" PRIVATE KEY") }
          raise missing("PRIVATE KEY") unless block
          if (block.label + block.headers).include?("ENCRYPTED")
            raise SettingError, "the key is encrypted; decrypt it with `openssl pkey`"
          end

          OpenSSL::PKey.read(block.der, "") # Without a password, OpenSSL might ask the terminal for one.
        end

        def missing(label)
          SettingError.new("a file has no usable block `-----BEGIN #{label}-----`; it must be PEM, saved as " \
                           "UTF-8, with its line breaks")
        end
      end
    end
  end
end
