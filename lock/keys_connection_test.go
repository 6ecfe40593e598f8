package lock

import "testing"

func TestKeysSayThatTheHoldersConnectionHasClosed(t *testing.T) {
	f, first := leads(t)
	wantClosed := func(when string, want bool) {
		t.Helper()
		keys, _ := f.m.Keys(f.now, nil, &KeysQuery{})
		if len(keys) != 1 || keys[0].ConnectionClosed != want {
			t.Errorf("%s: %+v, want ConnectionClosed to be %v", when, keys, want)
		}
	}
	wantClosed("while the holder is connected", false)

	f.close(first)
	wantClosed("after its connection has closed", true)

	second := f.open("a:2")
	wantClosed("after another connection has opened", true)

	f.extend(second, 1)
	f.apply(1)
	wantClosed("after the holder has extended its lead on that connection", false)
}

func TestKeysDoNotKnowTheConnectionOfAGrantOfAnotherNode(t *testing.T) {
	f := newFixture(t, roomy)
	f.m.Apply(f.now, &Command{Kind: KindGrant, Key: []byte("k"), Owner: 9, LeaseMillis: 1000})
	if keys, _ := f.m.Keys(f.now, nil, &KeysQuery{}); len(keys) != 1 || keys[0].ConnectionClosed {
		t.Errorf("the keys are %+v", keys)
	}
}
