//go:build unix

package promises

import "testing"

// The wanted values were read from the files by the layouts that state-file.md points to, without this code.
func TestFormat4IsReadWhole(t *testing.T) {
	t.Parallel()
	const (
		addresses = "at 127.0.0.1:15322 peers [127.0.0.1:15321 127.0.0.1:15323] "
		home      = "home 427b108a9f65a79c624474e8305da452 generation 1 changing 0 leases 1000 1000 "
		seats     = `successor "" age 0 02d20c71c3df75d23ce0406dc31ca9fe=127.0.0.1:15321 ` +
			"427b108a9f65a79c624474e8305da452=127.0.0.1:15322 8b77441742ad2ab889a414df9b863190=127.0.0.1:15323 marked"
		home040  = "home ced0c16930a1e71993cb09b88ba490a2 generation 1 changing 0 leases 1000 1000 "
		seats040 = `successor "" age 0 0dd7a42ddd1c484a47779d8fb93ac742=127.0.0.1:15321 ` +
			"ced0c16930a1e71993cb09b88ba490a2=127.0.0.1:15322 3fa0f07437bdc1788eac628bceedc2c6=127.0.0.1:15323 marked"
		home050  = "home 0e66042eb0389e30abea4c2aa2268871 generation 1 changing 0 leases 1000 1000 "
		seats050 = `successor "" age 0 5638a1c4f5a671b7edcd39c62f099478=127.0.0.1:15321 ` +
			"0e66042eb0389e30abea4c2aa2268871=127.0.0.1:15322 3d254c59dd00608d375dd6c5c1e4e0c2=127.0.0.1:15323 marked"
		home060  = "home c1615d744980c284137b3208ca3cbbca generation 1 changing 0 leases 1000 1000 "
		seats060 = `successor "" age 0 dc5068b2b4d05a8466ce09275f425e19=127.0.0.1:15321 ` +
			"c1615d744980c284137b3208ca3cbbca=127.0.0.1:15322 ad08a6b30f57b923bf230b95113681f6=127.0.0.1:15323 marked"
		home070  = "home f6b1dba75af4da5bab3f4491b1b10402 generation 1 changing 0 leases 1000 1000 "
		seats070 = `successor "" age 0 bdd63c483966770590fe9ea4e39fa39e=127.0.0.1:15321 ` +
			"f6b1dba75af4da5bab3f4491b1b10402=127.0.0.1:15322 7fdd6e094c13c66d939bc662439ed8cc=127.0.0.1:15323 marked"
		home080  = "home a57757ca34dda33a925493f0e6fd3647 generation 1 changing 0 leases 1000 1000 "
		seats080 = `successor "" age 0 b88fccfd1ba9117a87f9f4b5c7d3a3b9=127.0.0.1:15321 ` +
			"a57757ca34dda33a925493f0e6fd3647=127.0.0.1:15322 be28af25d5cb5fcdf4b40d6f0c6a3092=127.0.0.1:15323 marked"
		home090  = "home 8ea0b40fb5aae36bb15b546b86c2626d generation 1 changing 0 leases 1000 1000 "
		seats090 = `successor "" age 0 79d1ec3039515ed2e7cb0d579471acc5=127.0.0.1:15321 ` +
			"8ea0b40fb5aae36bb15b546b86c2626d=127.0.0.1:15322 8bce8f246fcea633d6b4a01dbc0856b6=127.0.0.1:15323 marked"
		home0100  = "home 0096ae5132bfe8ba558b18a646cdb3d6 generation 1 changing 0 leases 1000 1000 "
		seats0100 = `successor "" age 0 d559b5696f1dc15b62cdcfdc0d03b7f4=127.0.0.1:15321 ` +
			"0096ae5132bfe8ba558b18a646cdb3d6=127.0.0.1:15322 9e238eba7b1f17f9651424a2e888ba82=127.0.0.1:15323 marked"
	)
	for fixture, want := range map[string]struct{ marker, roster string }{
		"lost/seat-2": {
			"domain 442ebc037f1b6485997e77253e4bcd35 seat 2 opened true mark 2305843009247248384 end 1798302658254 " +
				addresses + "voter 427b108a9f65a79c624474e8305da452 2=427b108a9f65a79c624474e8305da452",
			home + "earlier [] " + seats,
		},
		"successor": {
			"domain 43dab8e9e711b25850e9c5b22a54e843 seat 2 opened true mark 2305843009280802816 end 1798302767801 " +
				addresses + "voter 26d118ee5ea39042773a7cdbd6877882 2=26d118ee5ea39042773a7cdbd6877882",
			home + "earlier [442ebc037f1b6485997e77253e4bcd35] " + seats,
		},
		"0.4.0-lost/seat-2": {
			"domain 203fc55dabb41013b36e539dedd28a66 seat 2 opened true mark 2305843009247248384 end 1798505561006 " +
				addresses + "voter ced0c16930a1e71993cb09b88ba490a2 2=ced0c16930a1e71993cb09b88ba490a2",
			home040 + "earlier [] " + seats040,
		},
		"0.4.0-successor": {
			"domain de9e4e7f63f298548566a9a73e5ee61e seat 2 opened true mark 2305843009280802816 end 1798505672429 " +
				addresses + "voter 83afb8d9a28f04dedfff3af30032ac24 2=83afb8d9a28f04dedfff3af30032ac24",
			home040 + "earlier [203fc55dabb41013b36e539dedd28a66] " + seats040,
		},
		"0.5.0-lost/seat-2": {
			"domain 22410a3f997bd2078892dd081e0cb7a1 seat 2 opened true mark 2305843009247248384 end 1798561718188 " +
				addresses + "voter 0e66042eb0389e30abea4c2aa2268871 2=0e66042eb0389e30abea4c2aa2268871",
			home050 + "earlier [] " + seats050,
		},
		"0.5.0-successor": {
			"domain 1af5a84a730d051ca174b04c666c2ae3 seat 2 opened true mark 2305843009280802816 end 1798560960377 " +
				addresses + "voter 0bbc298d624c95469db5d98f807c5ef3 2=0bbc298d624c95469db5d98f807c5ef3",
			home050 + "earlier [22410a3f997bd2078892dd081e0cb7a1] " + seats050,
		},
		"0.6.0-lost/seat-2": {
			"domain 7684d41f2a9b077270832c6fe9ea43ab seat 2 opened true mark 2305843009247248384 end 1798599449671 " +
				addresses + "voter c1615d744980c284137b3208ca3cbbca 2=c1615d744980c284137b3208ca3cbbca",
			home060 + "earlier [] " + seats060,
		},
		"0.6.0-successor": {
			"domain 1b0259984a36a7b2ee36f48fed105dbd seat 2 opened true mark 2305843009280802816 end 1798599560053 " +
				addresses + "voter a80b68600ba409ee8bcb5943f9247fa6 2=a80b68600ba409ee8bcb5943f9247fa6",
			home060 + "earlier [7684d41f2a9b077270832c6fe9ea43ab] " + seats060,
		},
		"0.7.0-lost/seat-2": {
			"domain 99f269d055a653011e66ccb2ab84d47b seat 2 opened true mark 2305843009247248384 end 1798639863816 " +
				addresses + "voter f6b1dba75af4da5bab3f4491b1b10402 2=f6b1dba75af4da5bab3f4491b1b10402",
			home070 + "earlier [] " + seats070,
		},
		"0.7.0-successor": {
			"domain 1c686f37f8e924fd02ce55c236d5b2f4 seat 2 opened true mark 2305843009280802816 end 1798639098919 " +
				addresses + "voter 431aa072fef214099da69052163ad5b0 2=431aa072fef214099da69052163ad5b0",
			home070 + "earlier [99f269d055a653011e66ccb2ab84d47b] " + seats070,
		},
		"0.8.0-lost/seat-2": {
			"domain 8c3b450d6543f13f8b977c9265a2be84 seat 2 opened true mark 2305843009247248384 end 1798697464971 " +
				addresses + "voter a57757ca34dda33a925493f0e6fd3647 2=a57757ca34dda33a925493f0e6fd3647",
			home080 + "earlier [] " + seats080,
		},
		"0.8.0-successor": {
			"domain da9916da5ac61d0ad7f2c06528360d0b seat 2 opened true mark 2305843009280802816 end 1798697576060 " +
				addresses + "voter 26d91ef6ef3e3bbcbb3e874ce288c4f8 2=26d91ef6ef3e3bbcbb3e874ce288c4f8",
			home080 + "earlier [8c3b450d6543f13f8b977c9265a2be84] " + seats080,
		},
		"0.9.0-lost/seat-2": {
			"domain 372052848924ce61d751e5b69840f7ae seat 2 opened true mark 2305843009247248384 end 1798785631474 " +
				addresses + "voter 8ea0b40fb5aae36bb15b546b86c2626d 2=8ea0b40fb5aae36bb15b546b86c2626d",
			home090 + "earlier [] " + seats090,
		},
		"0.9.0-successor": {
			"domain b7d3c7816f1ef12385977409dd34607a seat 2 opened true mark 2305843009280802816 end 1798785744775 " +
				addresses + "voter 451f1db4c29b8a9945791160236dc13c 2=451f1db4c29b8a9945791160236dc13c",
			home090 + "earlier [372052848924ce61d751e5b69840f7ae] " + seats090,
		},
		"0.10.0-lost/seat-2": {
			"domain 3961a53375413e8f5af0ca31387d6028 seat 2 opened true mark 2305843009247248384 end 1798863423829 " +
				addresses + "voter 0096ae5132bfe8ba558b18a646cdb3d6 2=0096ae5132bfe8ba558b18a646cdb3d6",
			home0100 + "earlier [] " + seats0100,
		},
		"0.10.0-successor": {
			"domain 4becdced86627ad97bd903287ae3e8d4 seat 2 opened true mark 2305843009280802816 end 1798863541199 " +
				addresses + "voter eabffde50eaf1ccee5348e1ab98cd291 2=eabffde50eaf1ccee5348e1ab98cd291",
			home0100 + "earlier [3961a53375413e8f5af0ca31387d6028] " + seats0100,
		},
	} {
		dir := copyOf(t, "format-4/"+fixture)
		if got := describeState(t, dir); got != want.marker {
			t.Errorf("%s is read as\n%s, want\n%s", fixture, got, want.marker)
		}
		if got, err := describeRoster(dir); got != want.roster {
			t.Errorf("%s: the roster is read as\n%s (%v), want\n%s", fixture, got, err, want.roster)
		}
	}
}
