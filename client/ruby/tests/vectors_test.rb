# frozen_string_literal: true

require_relative "rig"

# The bytes of the protocol, against the vectors that all clients share.
class VectorsTest < Case
  FRAMES = vectors("wire/testdata/client-v1-frames.json")
  HANDSHAKES = vectors("auth/testdata/client-v1-handshake.json")
  Wire = Native::Wire

  def test_lead_requests
    FRAMES.fetch("lead_requests").each do |row|
      head = [bytes(row["key_hex"]), Integer(row["owner"])]
      frame = if row["op"] == "lead"
                Wire.acquire(*head, row["wait_ms"], row["lease_ms"], row["age_ms"], Wire::LEAD)
              else
                Wire.extension(*head, row["lease_ms"], Integer(row["lead_owner"]))
              end
      assert_equal row["hex"], frame.unpack1("H*"), row["name"]
    end
  end

  def test_requests
    FRAMES.fetch("requests").each do |row|
      key = bytes(row["key_hex"].to_s)
      owner = Integer(row["owner"])
      frame = case row["op"]
              when "acquire" then Wire.acquire(key, owner, row["wait_ms"], row["lease_ms"], row["age_ms"])
              when "release" then Wire.release(key, owner, Integer(row["token"]))
              else Wire.ping(owner)
              end
      assert_equal row["hex"], frame.unpack1("H*"), row["name"]
    end
  end

  def test_replies_and_their_prefixes
    FRAMES.fetch("replies").each do |row|
      frame = bytes(row["hex"])
      want = [row["op"].ord, row["code"], row["ms"], Integer(row["owner"]), Integer(row["token"]), row["text"]]
      assert_equal [[want], ""], decode(frame), row["name"]
      frame.bytesize.times { |size| assert_equal [[], frame[0, size]], decode(frame[0, size]) }
    end
  end

  def test_reply_streams
    FRAMES.fetch("reply_streams").each do |row|
      replies, rest = decode(bytes(row["hex"]))
      assert_equal [row["lengths"].size, bytes(row["hex"])[row["consumed"]..]], [replies.size, rest], row["name"]
    end
  end

  def test_only_two_replies_have_a_text
    assert_raises(Native::ConnectError) { decode("A\1#{"\0" * 22}x".b) }
  end

  def test_handshakes_byte_by_byte
    HANDSHAKES.fetch("cases").each do |row|
      handshake = new_handshake(row)
      hello = bytes(row["greeting_hex"] + row["welcome_hex"]).chars.map { |byte| handshake.receive(byte) }.join
      assert_equal row["client_hello_hex"], hello.unpack1("H*"), row["name"]
      want = [row["role"] == 1, row["max_in_flight"], bytes(row["domain_hex"]), row["leader"].b]
      assert_equal want, handshake.welcome.to_a, row["name"]
    end
  end

  def test_wrong_server_proofs
    HANDSHAKES.fetch("wrong_server_proofs").each do |row|
      handshake = new_handshake(row)
      handshake.receive("SHA256 #{row['nonce']}\n")
      assert_raises(Native::Refused, row["name"]) { handshake.receive(bytes(row["welcome_hex"])) }
    end
  end

  def test_strangers
    { "HTTP/1.1 400\n" => /no Ticketing server/, "\e" * 60 => /\\x1b/, "Etoo_many_connections\n" => /too many/ }
      .each do |greeting, message|
      handshake = new_handshake(HANDSHAKES.fetch("cases").first)
      assert_match message, assert_raises(Native::ConnectError) { handshake.receive(greeting) }.message
    end
  end

  private

  def bytes(hex) = [hex].pack("H*")

  def decode(data)
    replies = []
    rest = Wire.each_reply(data) { |reply| replies << reply.to_a }
    [replies, rest]
  end

  def new_handshake(row)
    Native::Handshake.new(secret: bytes(row["token_hex"]), name: bytes(row["client_name_hex"].to_s),
                          nonce: bytes(row["client_nonce_hex"]), tls_binding: bytes(row["binding_hex"]))
  end
end
