//! Schemas of the registry, and records that use them. The lines are: the format, a reference named `r`, a
//! schema, a second schema, and a JSON document. The rest is a record's value.

use schemas::value::Value;
use schemas::{Format, Policy, Referenced, Schema, Strictness, frame};

pub fn run(bytes: &[u8]) {
    let mut parts = bytes.splitn(6, |byte| *byte == b'\n');
    let [format, reference, text, other_text, json] =
        std::array::from_fn(|_| String::from_utf8_lossy(parts.next().unwrap_or_default()));
    let data = parts.next().unwrap_or_default();
    let format = Format::from_name(&format).unwrap_or_default();
    let reference = (!reference.is_empty()).then_some(Referenced {
        name: "r",
        text: &reference,
    });
    let parse = |text: &str, strictness| Schema::parse(format, text, reference.as_slice(), strictness);

    if parse(&text, Strictness::New).is_ok() {
        // The registry parses the printed text again, and finds a known schema by comparing texts.
        let schema = parse(&text, Strictness::Stored).expect("a valid schema is valid when it is stored");
        for print in [Schema::stored_text, Schema::normalized_text] {
            let printed = print(&schema);
            let again = parse(&printed, Strictness::Stored).expect("the printed text is valid");
            assert_eq!(print(&again), printed);
        }
        if let Some(served) = schema.text_with_maps() {
            parse(&served, Strictness::Stored).expect("the text for consumers is valid");
        }
    }
    let Ok(schema) = parse(&text, Strictness::Stored) else {
        return;
    };
    let _descriptor = schema.serialized();
    let _former = schema.former_text();
    if let Ok(other) = parse(&other_text, Strictness::Stored) {
        let _backward = schema.reads(&other, Policy::Strict);
        let _forward = other.reads(&schema, Policy::Lenient);
    }
    if let Ok(payload) = schema.encode(&json, None) {
        schema.decode(&payload).expect("an encoded value can be decoded");
    }
    if let Some(frame) = frame::read(data, None)
        && let Ok(decoded) = schema.decode(&frame.payload)
    {
        Value::parse(&decoded).expect("a decoded value is JSON");
        // The other decoders also show values that break their schema, or that are of another message.
        let encoded = schema.encode(&decoded, None);
        assert!(
            format != Format::Avro || encoded.is_ok(),
            "{decoded}: {encoded:?}"
        );
    }
}
