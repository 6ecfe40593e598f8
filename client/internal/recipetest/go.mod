module ticketing.internal/client/internal/recipetest

go 1.26.0

require ticketing.internal v0.0.0

require (
	golang.org/x/crypto v0.59.0 // indirect
	golang.org/x/sys v0.50.0 // indirect
)

replace ticketing.internal => ../../..
