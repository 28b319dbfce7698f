//! The functions that etcd-client's build script calls to generate its gRPC client. The real tonic-prost-build runs protoc; this one reads
//! the `.proto` files with protox.
//!
//! It cannot wrap the real crate, because cargo allows only one 0.14 of that name in a build. So it calls the same two generators:
//! prost-build for messages, and tonic-build for services.

use std::io;
use std::path::Path;

use tonic_build::{CodeGenBuilder, manual};

pub fn configure() -> Builder {
    Builder { has_server: true }
}

pub struct Builder {
    has_server: bool,
}

impl Builder {
    pub fn build_server(self, enable: bool) -> Builder {
        Builder { has_server: enable }
    }

    /// Writes one file of Rust for each package of `protos` to the folder of the build script.
    pub fn compile_protos(
        self,
        protos: &[impl AsRef<Path>],
        includes: &[impl AsRef<Path>],
    ) -> io::Result<()> {
        let descriptors = protox::compile(protos, includes).map_err(io::Error::other)?;
        prost_build::Config::new()
            .service_generator(Box::new(self))
            .compile_fds(descriptors)
    }
}

impl prost_build::ServiceGenerator for Builder {
    fn generate(&mut self, declared: prost_build::Service, code: &mut String) {
        let methods = declared.methods.iter().map(method).collect();
        let service = Service { declared, methods };
        let generator = CodeGenBuilder::new();
        code.push_str(&generator.generate_client(&service, "").to_string());
        if self.has_server {
            code.push_str(&generator.generate_server(&service, "").to_string());
        }
    }
}

/// Not `manual::Service`, which has one name for Rust (`Kv`) and for the wire (`KV`).
struct Service {
    declared: prost_build::Service,
    methods: Vec<manual::Method>,
}

impl tonic_build::Service for Service {
    type Comment = String;
    type Method = manual::Method;

    fn name(&self) -> &str {
        &self.declared.name
    }

    fn package(&self) -> &str {
        &self.declared.package
    }

    fn identifier(&self) -> &str {
        &self.declared.proto_name
    }

    fn methods(&self) -> &[manual::Method] {
        &self.methods
    }

    fn comment(&self) -> &[String] {
        &[]
    }
}

fn method(declared: &prost_build::Method) -> manual::Method {
    // A client is generated into a module below that of the messages.
    let mut method = manual::Method::builder()
        .name(&declared.name)
        .route_name(&declared.proto_name)
        .input_type(format!("super::{}", declared.input_type))
        .output_type(format!("super::{}", declared.output_type))
        .codec_path("tonic_prost::ProstCodec");
    if declared.client_streaming {
        method = method.client_streaming();
    }
    if declared.server_streaming {
        method = method.server_streaming();
    }
    method.build()
}
