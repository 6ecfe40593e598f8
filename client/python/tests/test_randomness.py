"""The source of owners."""

import unittest

from ticketing_locks._native.randomness import Randomness


class RandomnessTest(unittest.TestCase):
    def test_owners_use_all_bits_and_never_repeat(self):
        owners = [source.getrandbits(64) for source in (Randomness(), Randomness()) for _ in range(1000)]
        self.assertEqual(len(set(owners)), len(owners))
        self.assertEqual(max(owners).bit_length(), 64)

    def test_other_widths(self):
        self.assertLess(Randomness().getrandbits(8), 256)
