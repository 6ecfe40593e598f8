module ticketing.internal/server/admin/metricstest

go 1.27.0

require (
	github.com/prometheus/client_model v0.6.3
	github.com/prometheus/common v0.75.0
	ticketing.internal v0.0.0
)

require (
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/pandatix/go-abnf v0.6.0 // indirect
	golang.org/x/crypto v0.62.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace ticketing.internal => ../../..
