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

          Pem.authorities(content).each { |certificate| store.add_cert(certificate) }
          store
        end

        def add_pair(context, certificates, keys)
          own, *intermediates = Pem.chain(certificates)
          key = Pem.private_key(keys)
          raise SettingError, "the first key does not belong to the first certificate" unless own.check_private_key(key)

          context.add_certificate(own, key, intermediates)
        rescue ArgumentError => e # The block has a public key.
          raise SettingError, "the first key cannot be used: #{e.message}"
        end
      end
    end
  end
end
