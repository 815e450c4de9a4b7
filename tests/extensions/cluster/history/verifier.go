// Verifies a history with Go's sumdb packages, and with none of PoQI's code.
//
//	verifier POLICY EXPORT EARLIER_CHECKPOINT RECEIPT
//
// With "-" for EXPORT, it reads the first node in the policy; TOKEN and SSL_CERT_FILE must be set.
// It prints a line for the head, the leaves, the consistency and the inclusion.
package main

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

const height = 8

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// witness verifies C2SP's tlog-cosignature, as a kind of key for the package note.
type witness struct {
	name string
	key  []byte // the type 4, and then the public key
}

func (w witness) Name() string { return w.name }

func (w witness) KeyHash() uint32 {
	sum := sha256.Sum256(append([]byte(w.name+"\n"), w.key...))
	return binary.BigEndian.Uint32(sum[:])
}

func (w witness) Verify(text, signature []byte) bool {
	signed := fmt.Sprintf("cosignature/v1\ntime %d\n%s", binary.BigEndian.Uint64(signature), text)
	return w.key[0] == 4 && ed25519.Verify(w.key[1:], []byte(signed), signature[8:])
}

// export is a folder or a URL in the layout of C2SP tlog-tiles, which has no height in its paths.
type export struct {
	folder, url     string
	logs, witnesses []note.Verifier
	needed          int
}

// readPolicy reads a C2SP tlog-policy whose quorum is one group of all its witnesses.
func (e *export) readPolicy(policy string) {
	for _, line := range strings.Split(policy, "\n") {
		switch words := strings.Split(line, " "); words[0] {
		case "log":
			e.logs = append(e.logs, must(note.NewVerifier(words[1])))
			if e.url == "" {
				e.url = words[2]
			}
		case "witness":
			key := strings.SplitN(words[2], "+", 3)
			e.witnesses = append(e.witnesses, witness{key[0], must(base64.StdEncoding.DecodeString(key[2]))})
		case "group":
			e.needed = must(strconv.Atoi(words[2]))
		}
	}
}

func (e export) Height() int                     { return height }
func (e export) SaveTiles([]tlog.Tile, [][]byte) {}

func (e export) ReadTiles(tiles []tlog.Tile) (data [][]byte, err error) {
	for _, tile := range tiles {
		data = append(data, e.read(strings.Replace(tile.Path(), "tile/8/", "tile/", 1)))
	}
	return data, nil
}

func (e export) read(name string) []byte {
	if e.folder != "-" {
		return must(os.ReadFile(filepath.Join(e.folder, name)))
	}
	request := must(http.NewRequest("GET", e.url+"/"+name, nil))
	request.Header.Set("Authorization", "Bearer "+os.Getenv("TOKEN"))
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	return must(io.ReadAll(response.Body))
}

func (e export) open(checkpoint []byte) (tlog.Tree, error) {
	if _, err := note.Open(checkpoint, note.VerifierList(e.logs...)); err != nil {
		return tlog.Tree{}, err
	}
	opened, err := note.Open(checkpoint, note.VerifierList(e.witnesses...))
	if err != nil {
		return tlog.Tree{}, err
	}
	if len(opened.Sigs) < e.needed {
		return tlog.Tree{}, errors.New("too few cosignatures")
	}
	lines := strings.Split(opened.Text, "\n")
	size := must(strconv.ParseInt(lines[1], 10, 64))
	return tlog.Tree{N: size, Hash: must(tlog.ParseHash(lines[2]))}, nil
}

// leaves checks that each leaf is in the tree and follows the one before; in a folder, also its body.
func (e export) leaves(tree tlog.Tree) error {
	var position int64
	var following []byte
	for _, tile := range tlog.NewTiles(height, 0, tree.N) {
		if tile.L != 0 || (tile.W < 1<<height && tile.N<<height+int64(tile.W) < tree.N) {
			continue
		}
		name := strings.TrimPrefix(tile.Path(), "tile/8/0/")
		var bodies *json.Decoder
		if e.folder != "-" {
			bodies = json.NewDecoder(bytes.NewReader(e.read("bodies/" + name)))
		}
		for bundle := e.read("tile/entries/" + name); len(bundle) > 0; position++ {
			end := 2 + int(binary.BigEndian.Uint16(bundle))
			leaf := bundle[2:end]
			bundle = bundle[end:]
			proof, err := tlog.ProveRecord(tree.N, position, tlog.TileHashReader(tree, e))
			if err == nil {
				err = tlog.CheckRecord(proof, tree.N, tree.Hash, position, tlog.RecordHash(leaf))
			}
			if err != nil {
				return err
			}
			if bodies != nil {
				var entry struct{ Body []byte }
				if err := bodies.Decode(&entry); err != nil {
					return err
				}
				if sum := sha256.Sum256(entry.Body); !bytes.Equal(sum[:], leaf[53:]) {
					return errors.New("a body differs")
				}
			}
			if position > 0 && !bytes.Equal(following, leaf[5:13]) {
				return errors.New("there is a gap")
			}
			following = leaf[13:21]
		}
	}
	if position != tree.N {
		return errors.New("leaves are missing")
	}
	return nil
}

func (e export) consistency(tree tlog.Tree, checkpoint []byte) error {
	earlier, err := e.open(checkpoint)
	if err != nil {
		return err
	}
	proof, err := tlog.ProveTree(tree.N, earlier.N, tlog.TileHashReader(tree, e))
	if err != nil {
		return err
	}
	return tlog.CheckTree(proof, tree.N, tree.Hash, earlier.N, earlier.Hash)
}

func (e export) inclusion(receipt string) error {
	head, checkpoint, _ := strings.Cut(receipt, "\n\n")
	tree, err := e.open([]byte(checkpoint))
	if err != nil {
		return err
	}
	lines := strings.Split(head, "\n")
	leaf := must(base64.StdEncoding.DecodeString(strings.TrimPrefix(lines[1], "extra ")))
	position := must(strconv.ParseInt(strings.TrimPrefix(lines[2], "index "), 10, 64))
	var proof tlog.RecordProof
	for _, line := range lines[3:] {
		proof = append(proof, must(tlog.ParseHash(line)))
	}
	return tlog.CheckRecord(proof, tree.N, tree.Hash, position, tlog.RecordHash(leaf))
}

func report(what string, err error) bool {
	if err != nil {
		fmt.Println(what, "refused:", err)
	} else {
		fmt.Println(what, "verified")
	}
	return err == nil
}

func main() {
	e := export{folder: os.Args[2]}
	e.readPolicy(string(must(os.ReadFile(os.Args[1]))))
	if tree, err := e.open(e.read("checkpoint")); report("head", err) {
		report("leaves", e.leaves(tree))
		report("consistency", e.consistency(tree, must(os.ReadFile(os.Args[3]))))
		report("inclusion", e.inclusion(string(must(os.ReadFile(os.Args[4])))))
	}
}
