//! Derives from the row of an API its entry in the shape tables, and kafka-protocol's traits for its messages.

use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::VersionRange;

use crate::{Encoding, Reader, WireError, Writer};

/// A list of APIs. `flexible` names the first flexible version, and `sent` the highest version that our clients send, if that is not the
/// newest. `unthrottled` marks a response without a throttle time.
macro_rules! apis {
    ($(
        $key:literal, $min:literal..=$max:literal $(, flexible $flexible:literal)? $(, sent $sent:literal)?:
        $origin:ident $request:ident $({$($fields:tt)*})?
        => $response_origin:ident $response:ident $(, $unthrottled:ident)?;
    )*) => {
        pub(super) const APIS: &[crate::shape::Api] = &[$(crate::shape::Api {
            key: $key,
            name: super::row::api_name(stringify!($request)),
            version_min: $min,
            version_max: $max,
            sent_version_max: crate::first!($({$sent})? {$max}),
            flexible_since: crate::first!($({$flexible})? {i16::MAX}),
            fields: crate::first!(
                $({super::row::kind!({$($fields)*})})? {<$request as crate::Value>::KIND}
            ).fields(),
        }),*];

        pub(super) fn with_request_type<A: super::WithRequest>(key: i16, action: &A) -> Option<A::Output> {
            match key {
                $($key => Some(action.with::<super::row::message!(@type $origin $request)>()),)*
                _ => None,
            }
        }

        $(
            super::row::message!($origin $request, $min, $max, 1 $(, $flexible)?);
            super::row::message!($response_origin $response, $min, $max, 0 $(, $flexible)?);
            super::row::message!(@request $origin $request, $key, $response);
            super::row::message!(@throttle $response_origin $response $(, $unthrottled)?);
        )*
    };
}

/// The kind of a field in a row: `I32`, an array `[I32]`, or a struct `{ Name: String [since 3, null], ... }`.
macro_rules! kind {
    ([$element:tt]) => { crate::shape::Kind::Array(&super::row::kind!($element)) };
    ({$($name:ident: $kind:tt $([$($word:ident $($number:literal)?),*])?),* $(,)?}) => {
        crate::shape::Kind::Struct(&[$(
            crate::shape::Field::new(stringify!($name), super::row::kind!($kind)) $($(.$word($($number)?))*)?
        ),*])
    };
    ($kind:ident) => { crate::shape::Kind::$kind };
}

/// The traits of one message. `$header` is the version of its header in classic versions.
macro_rules! message {
    (library $($rest:tt)*) => {};
    (shared $($rest:tt)*) => {};
    (wrapped $name:ident, $min:literal, $max:literal, $($rest:tt)*) => {
        /// kafka-protocol's message, as a type of this crate.
        #[derive(Debug, Clone, Default, PartialEq)]
        pub struct $name(pub kafka_protocol::messages::$name);

        const _: () = {
            use kafka_protocol::messages::$name as Inner;
            use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};
            use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, VersionRange};

            impl std::ops::Deref for $name {
                type Target = Inner;

                fn deref(&self) -> &Inner {
                    &self.0
                }
            }

            impl std::ops::DerefMut for $name {
                fn deref_mut(&mut self) -> &mut Inner {
                    &mut self.0
                }
            }

            impl From<Inner> for $name {
                fn from(message: Inner) -> $name {
                    $name(message)
                }
            }

            impl Message for $name {
                const VERSIONS: VersionRange = VersionRange { min: $min, max: $max };
                const DEPRECATED_VERSIONS: Option<VersionRange> = None;
            }

            impl HeaderVersion for $name {
                fn header_version(version: i16) -> i16 {
                    Inner::header_version(version)
                }
            }

            impl Encodable for $name {
                fn encode<B: ByteBufMut>(&self, buf: &mut B, version: i16) -> anyhow::Result<()> {
                    self.0.encode(buf, version)
                }

                fn compute_size(&self, version: i16) -> anyhow::Result<usize> {
                    self.0.compute_size(version)
                }
            }

            impl Decodable for $name {
                fn decode<B: ByteBuf>(buf: &mut B, version: i16) -> anyhow::Result<Self> {
                    Inner::decode(buf, version).map($name)
                }
            }
        };
    };
    (declared $name:ident, $min:literal, $max:literal, $header:literal $(, $flexible:literal)?) => {
        const _: () = {
            use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};
            use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, VersionRange};

            const DECLARED: super::row::Declared = super::row::Declared {
                name: stringify!($name),
                versions: $name::VERSIONS,
                flexible_since: crate::first!($({$flexible})? {i16::MAX}),
            };

            impl Message for $name {
                const VERSIONS: VersionRange = VersionRange { min: $min, max: $max };
                const DEPRECATED_VERSIONS: Option<VersionRange> = None;
            }

            impl HeaderVersion for $name {
                fn header_version(version: i16) -> i16 {
                    DECLARED.header_version(version, $header)
                }
            }

            impl Encodable for $name {
                fn encode<B: ByteBufMut>(&self, buf: &mut B, version: i16) -> anyhow::Result<()> {
                    buf.put_slice(&DECLARED.encode(version, &|out| out.value(self, version))?);
                    Ok(())
                }

                #[inline]
                fn compute_size(&self, version: i16) -> anyhow::Result<usize> {
                    Ok(DECLARED.encode(version, &|out| out.value(self, version))?.len())
                }
            }

            impl Decodable for $name {
                fn decode<B: ByteBuf>(buf: &mut B, version: i16) -> anyhow::Result<Self> {
                    let frame = buf.peek_bytes(0..buf.remaining());
                    let mut reader = DECLARED.reader(&frame, version)?;
                    let message = reader.value(version).map_err(super::row::malformed)?;
                    buf.advance(reader.position());
                    Ok(message)
                }
            }
        };
    };
    (@type library $name:ident) => { kafka_protocol::messages::$name };
    (@type $origin:ident $name:ident) => { $name };
    (@request library $($rest:tt)*) => {};
    (@request $origin:ident $request:ident, $key:literal, $response:ident) => {
        impl kafka_protocol::protocol::Request for $request {
            const KEY: i16 = $key;
            type Response = $response;
        }
    };
    (@throttle shared $response:ident) => {};
    (@throttle $origin:ident $response:ident $(, $unthrottled:ident)?) => {
        impl super::Throttled for super::row::message!(@type $origin $response) {
            #[inline]
            fn throttled(&self, throttle_time_ms: i32) -> Self {
                super::row::message!(@throttled self, throttle_time_ms $(, $unthrottled)?)
            }
        }
    };
    (@throttled $response:ident, $ms:ident, unthrottled) => {{
        let _ = $ms;
        $response.clone()
    }};
    (@throttled $response:ident, $ms:ident) => {{
        let mut response = $response.clone();
        response.throttle_time_ms = $ms;
        response
    }};
}

pub(super) use {apis, kind, message};

pub(super) const fn api_name(request: &'static str) -> &'static str {
    request.split_at(request.len() - "Request".len()).0
}

/// The part of a declared message's traits that does not depend on its type.
pub(super) struct Declared {
    pub(super) name: &'static str,
    pub(super) versions: VersionRange,
    pub(super) flexible_since: i16,
}

impl Declared {
    fn encoding(&self, version: i16) -> anyhow::Result<Encoding> {
        match (self.versions.min..=self.versions.max).contains(&version) {
            true => Ok(Encoding::of(version, self.flexible_since)),
            false => Err(anyhow::Error::msg(format!(
                "{} has no version {version}",
                self.name
            ))),
        }
    }

    pub(super) fn header_version(&self, version: i16, classic: i16) -> i16 {
        classic + i16::from(version >= self.flexible_since)
    }

    pub(super) fn encode(&self, version: i16, write: &dyn Fn(&mut Writer)) -> anyhow::Result<BytesMut> {
        let mut out = Writer::new(BytesMut::with_capacity(256), self.encoding(version)?);
        write(&mut out);
        Ok(out.into_inner())
    }

    pub(super) fn reader<'a>(&self, frame: &'a Bytes, version: i16) -> anyhow::Result<Reader<'a>> {
        Ok(Reader::of_frame(frame, self.encoding(version)?))
    }
}

pub(super) fn malformed(error: WireError) -> anyhow::Error {
    anyhow::Error::msg(error.to_string())
}
