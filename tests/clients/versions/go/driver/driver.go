// Package driver reads the commands that driver.py describes, and prints the answers and the events.
package driver

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
)

const Partitions = 3

// Commands maps a command's first word to its function. A function gets the other words, and panics if it fails.
type Commands map[string]func(words []string) []string

// Consume reads a topic in the group of the same name until the context ends.
type Consume func(ctx context.Context, member, topic string)

// Serve runs commands until the input ends. It adds "join" and "leave".
func Serve(commands Commands, consume Consume) {
	leave := map[string]func(){}
	commands["join"] = Action(func(words []string) {
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan struct{})
		leave[words[0]] = func() { cancel(); <-ended }
		go func() {
			defer close(ended)
			defer report("failed " + words[0])
			consume(ctx, words[0], words[1])
		}()
	})
	commands["leave"] = Action(func(words []string) { leave[words[0]]() })
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		run(commands, strings.Fields(input.Text()))
	}
}

func run(commands Commands, words []string) {
	defer report("error")
	fmt.Println("ok", strings.Join(commands[words[0]](words[1:]), " "))
}

func report(prefix string) {
	if problem := recover(); problem != nil {
		fmt.Println(prefix, strings.Join(strings.Fields(fmt.Sprint(problem)), " "))
	}
}

// Action is a command whose answer has no words.
func Action(act func(words []string)) func([]string) []string {
	return func(words []string) []string {
		act(words)
		return nil
	}
}

// Value is the value of the record with this number.
func Value(number int) []byte {
	return []byte(strconv.Itoa(number) + strings.Repeat(".", 200))
}

func PrintRecord(member string, partition int, offset int64, value []byte) {
	fmt.Println("record", member, partition, offset, strings.TrimRight(string(value), "."))
}

// Each makes a word of each item.
func Each[T any](items []T, word func(T) any) (words []string) {
	for _, item := range items {
		words = append(words, fmt.Sprint(word(item)))
	}
	return words
}

func Number(word string) int {
	return Must(strconv.Atoi(word))
}

func Must[T any](value T, err error) T {
	Check(err)
	return value
}

func Check(err error) {
	if err != nil {
		panic(err)
	}
}
