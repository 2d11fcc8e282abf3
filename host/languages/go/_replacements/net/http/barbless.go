package http

import "errors"

// BarblessRoundTrip sends a request through the host. It is set only if the author's code uses an HTTP client, so that
// other programs do not import the interface.
var BarblessRoundTrip func(*Request) (*Response, error)

func (t *Transport) RoundTrip(request *Request) (*Response, error) {
	if BarblessRoundTrip == nil {
		return nil, errors.New("this program was built without HTTP; pass input.DC.GetHTTPClient() or http.DefaultClient to the library that sends the request")
	}
	return BarblessRoundTrip(request)
}
