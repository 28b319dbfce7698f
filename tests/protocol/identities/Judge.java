import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayInputStream;
import java.io.File;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.sasl.SaslServer;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.SslConfigs;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.JaasContext;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.internals.OAuthBearerSaslServer;
import org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler;
import org.apache.kafka.common.security.plain.internals.PlainSaslServer;
import org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;

/** Answers the questions in a JSON file with the classes of Kafka's broker. Each answer is a user's name, or the reason of a rejection. */
public class Judge {
    static final ObjectMapper JSON = new ObjectMapper();
    static final Map<JsonNode, AuthenticateCallbackHandler> HANDLERS = new HashMap<>();

    public static void main(String[] arguments) throws Exception {
        List<Map<String, String>> answers = new ArrayList<>();
        for (JsonNode question : JSON.readTree(new File(arguments[0]))) {
            try {
                answers.add(Map.of("name", name(question)));
            } catch (Exception rejection) {
                answers.add(Map.of("rejection", rejection.toString()));
            }
        }
        System.out.writeBytes(JSON.writeValueAsBytes(answers));
        System.out.flush();
        System.exit(0); // The validators of tokens have threads.
    }

    static String name(JsonNode question) throws Exception {
        String name = question.path("name").asText();
        if (question.has("ssl")) {
            return SslPrincipalMapper.fromRules(question.get("ssl").asText()).getName(name);
        }
        if (question.has("kerberos")) {
            List<String> rules = List.of(question.get("kerberos").asText().split(","));
            return KerberosShortNamer.fromUnparsedRules("REALM.COM", rules).shortName(KerberosName.parse(name));
        }
        if (question.has("super.users")) {
            var read = StandardAuthorizer.class.getDeclaredMethod("getConfiguredSuperUsers", Map.class);
            read.setAccessible(true);
            if (((Set<?>) read.invoke(null, Map.of("super.users", question.get("super.users").asText()))).contains("User:" + name)) {
                return name;
            }
            throw new SecurityException("no super user");
        }
        return question.has("chain") ? ownerOfCertificate(question) : authenticatedUser(question);
    }

    static String ownerOfCertificate(JsonNode question) throws Exception {
        KeyStore truststore = KeyStore.getInstance("PKCS12");
        truststore.load(null, null);
        for (X509Certificate trusted : certificates(Files.readString(Path.of(question.get("trusted_file").asText())))) {
            truststore.setCertificateEntry("entry " + truststore.size(), trusted);
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance(SslConfigs.DEFAULT_SSL_TRUSTMANAGER_ALGORITHM);
        factory.init(truststore);
        X509TrustManager manager = (X509TrustManager) factory.getTrustManagers()[0];
        X509Certificate[] chain = certificates(question.get("chain").asText());
        if (question.get("side").asText().equals("server")) {
            manager.checkServerTrusted(chain, "UNKNOWN"); // TLS 1.3 passes this name of a key exchange.
            return "trusted";
        }
        manager.checkClientTrusted(chain, "EC");
        return SslPrincipalMapper.fromRules("DEFAULT").getName(chain[0].getSubjectX500Principal().getName());
    }

    static X509Certificate[] certificates(String pem) throws Exception {
        var text = new ByteArrayInputStream(pem.getBytes(StandardCharsets.US_ASCII));
        return CertificateFactory.getInstance("X.509").generateCertificates(text).toArray(X509Certificate[]::new);
    }

    static String authenticatedUser(JsonNode question) throws Exception {
        AuthenticateCallbackHandler handler = HANDLERS.computeIfAbsent(question.get("settings"), Judge::handler);
        SaslServer server = handler instanceof PlainServerCallbackHandler ? new PlainSaslServer(handler) : new OAuthBearerSaslServer(handler);
        server.evaluateResponse(question.get("message").asText().getBytes(StandardCharsets.UTF_8));
        return server.getAuthorizationID(); // It throws unless the exchange is complete.
    }

    static AuthenticateCallbackHandler handler(JsonNode settings) {
        Map<String, Object> texts = new HashMap<>();
        settings.properties().forEach(setting -> texts.put(setting.getKey(), setting.getValue().asText()));
        String mechanism = settings.get("sasl.enabled.mechanisms").asText();
        String keys = settings.path("sasl.oauthbearer.jwks.endpoint.url").asText();
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", keys);
        AuthenticateCallbackHandler handler = mechanism.equals("PLAIN") ? new PlainServerCallbackHandler()
            : keys.isEmpty() ? new OAuthBearerUnsecuredValidatorCallbackHandler() : new OAuthBearerValidatorCallbackHandler();
        Map<String, ?> module = Map.of(mechanism.toLowerCase() + ".sasl.jaas.config", new Password(settings.get("sasl.jaas.config").asText()));
        List<AppConfigurationEntry> modules = JaasContext.loadServerContext(new ListenerName("any"), mechanism, module).configurationEntries();
        texts.remove("sasl.server.callback.handler.class");
        handler.configure(new ConfigDef().withClientSaslSupport().parse(texts), mechanism, modules);
        return handler;
    }
}
