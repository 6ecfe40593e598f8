# frozen_string_literal: true

require_relative "rig"

# The arguments and the blocks of lock and lead, which need no server.
class ApiTest < Case
  def in_memory? = true

  def test_block_gets_the_lock_and_gives_the_result
    lock, left = locks.lock(key, lease: 30) { |held| [held, held.left] }
    assert_includes 20.0..30.0, left
    assert_equal 0, lock.left
    assert_nil lock.release
    refute held?
  end

  def test_break_releases
    locks.lock(key) { break }
    refute held?
  end

  def test_error_of_the_work_goes_before_the_loss_of_the_lock
    assert_raises(Ticketing::NotHeld) { locks.lock(key) { locks.end_lease(key) } }
    assert_raises(KeyError) { locks.lock(key) { raise KeyError if locks.end_lease(key) } }
  end

  def test_only_a_lead_waits_forever
    error = assert_raises(Ticketing::Invalid) { locks.lock(key, wait: :forever) }
    assert_match(/at most 3600 seconds.*only `lead` waits forever/, error.message)
    [:forever, Float::INFINITY].each { |wait| assert locks.lead(key, wait: wait) { true } }
  end

  def test_wrong_times
    %i[lock lead].product(%i[wait lease]) do |call, option|
      error = assert_raises(TypeError) { locks.send(call, key, option => :long) }
      assert_match(/\A#{option}: :long is no number of seconds/, error.message)
    end
    assert_raises(TypeError) { locks.lock(key, wait: nil) }
    assert_match(/ttl.*lease:/, assert_raises(ArgumentError) { locks.lock(key, ttl: 200) }.message)
  end

  def test_keys_are_not_changed
    [Object.new, nil, 1.5, [1], { id: 1 }, String].each { |bad| assert_raises(TypeError) { locks.lock(bad) } }
    ["#{key}\r", key.encode("UTF-16LE")].each { |bad| assert_raises(Ticketing::Invalid) { locks.lock(bad) } }
    assert_equal key, locks.lock(key.to_sym, &:key)
  end

  def test_foreign_text_in_errors_is_escaped
    self.class.vectors("auth/testdata/settings.json").fetch("quoted_texts").each do |row|
      assert_equal row["quoted"], %("#{Ticketing.escape(row['text'])}")
    end
    assert_includes assert_raises(Ticketing::Invalid) { locks.lock("\u202e\xff\n") }.message, '\u202e\xff\n'
  end

  def test_lazy_work_is_refused
    rows = [1, 2, 3]
    %i[lock lead].each do |call|
      assert_match(/to_a/, assert_raises(TypeError) { locks.send(call, key) { rows.lazy.map(&:succ) } }.message)
      refute held?(key, call)
    end
    assert_silent { assert_equal [[1, 2], [3]], locks.lock(key) { rows.each_slice(2) }.to_a }
    locks.lock(key) { BasicObject.new }
  end

  def test_unfinished_work_is_reported
    go_on = Queue.new
    assert_output("", /unfinished Thread/) { locks.lock(key) { Thread.new { go_on.pop } } }
    assert_output("", /unfinished Fiber/) { locks.lock(key) { Fiber.new { nil } } }
    assert_silent { locks.lock(key) { Thread.new { nil }.join } }
    [Enumerator.new { |yielder| yielder << 1 }, File.foreach(__FILE__), "a\nb".each_line].each do |enumerator|
      assert_output("", /to_a/) { assert_same enumerator, locks.lock(key) { enumerator } }
    end
  ensure
    go_on.close
  end
end
