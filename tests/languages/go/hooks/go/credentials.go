package main

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/deckhouse/module-sdk/pkg"
	"golang.org/x/crypto/bcrypt"
	"k8s.io/apimachinery/pkg/util/validation"
)

const day = 24 * time.Hour

type keyPair struct {
	Certificate string `json:"certificate"`
	Key         string `json:"key"`
}

type issued struct {
	CA       keyPair `json:"ca"`
	Leaf     keyPair `json:"leaf"`
	CABundle string  `json:"caBundle"`
}

func (p keyPair) parse() (tls.Certificate, error) {
	return tls.X509KeyPair([]byte(p.Certificate), []byte(p.Key))
}

// ensure keeps a certificate that is still good, and otherwise issues it. Without a CA, it is self-signed.
func (p *keyPair) ensure(wanted *x509.Certificate, days time.Duration, ca *keyPair) error {
	signer, err := cmp.Or(ca, p).parse()
	if ca != nil && err != nil {
		return err
	}
	if old, err := p.parse(); err == nil && time.Until(old.Leaf.NotAfter) > 30*day &&
		slices.Equal(old.Leaf.DNSNames, wanted.DNSNames) && old.Leaf.CheckSignatureFrom(signer.Leaf) == nil {
		return nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	if ca == nil {
		signer = tls.Certificate{Leaf: wanted, PrivateKey: key}
	}
	wanted.NotBefore, wanted.NotAfter = time.Now(), time.Now().Add(days*day)
	certificate, signError := x509.CreateCertificate(rand.Reader, wanted, signer.Leaf, key.Public(), signer.PrivateKey)
	private, keyError := x509.MarshalPKCS8PrivateKey(key)
	p.Certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
	p.Key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	return errors.Join(signError, keyError)
}

func certificates(input *pkg.HookInput, set func(string, any)) error {
	var state struct {
		DNSName string
		TLS     issued
		Client  keyPair
	}
	if err := json.Unmarshal([]byte(input.Values.Get(path("internal")).Raw), &state); err != nil {
		return err
	}
	if len(validation.IsDNS1123Subdomain(state.DNSName)) > 0 {
		return fmt.Errorf("%q is not a DNS name", state.DNSName)
	}
	named := func(name string) *x509.Certificate { return &x509.Certificate{Subject: pkix.Name{CommonName: name}} }
	authority, web := named("web CA"), named("web")
	authority.IsCA, authority.BasicConstraintsValid, authority.KeyUsage = true, true, x509.KeyUsageCertSign
	web.DNSNames, web.IPAddresses = []string{state.DNSName}, []net.IP{{10, 0, 0, 1}}
	ca, previous := &state.TLS.CA, state.TLS.CA
	err := errors.Join(ca.ensure(authority, 3650, nil), state.TLS.Leaf.ensure(web, 365, ca), state.Client.ensure(named("client"), 365, ca))
	if *ca != previous {
		state.TLS.CABundle = ca.Certificate + previous.Certificate
	}
	set("tls", state.TLS)
	set("client", state.Client)
	return err
}

func password(input *pkg.HookInput, set func(string, any)) error {
	secret := []byte(input.Values.Get(path("internal.password")).String())
	if hash := input.Values.Get(path("internal.hash")); hash.Exists() {
		err := bcrypt.CompareHashAndPassword([]byte(hash.String()), secret)
		if !errors.Is(err, bcrypt.ErrMismatchedHashAndPassword) {
			set("matched", true)
			return err
		}
	}
	hash, err := bcrypt.GenerateFromPassword(secret, bcrypt.DefaultCost)
	set("matched", false)
	set("hash", string(hash))
	return err
}
