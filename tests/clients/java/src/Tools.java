import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.Base64;

/**
 * Runs Kafka's console tools one after another in one JVM, for tests/harness/kafka_tools.py.
 *
 * <p>A line of the input has a class and its arguments, separated by tabs. The answer has the exit code, and both outputs in Base64.
 */
public final class Tools {
    private static final ByteArrayOutputStream OUT = new ByteArrayOutputStream();
    private static final ByteArrayOutputStream ERR = new ByteArrayOutputStream();

    private static String answer;

    public static void main(String[] unused) throws Exception {
        PrintStream answers = System.out;
        System.setOut(new PrintStream(OUT, true, UTF_8));
        System.setErr(new PrintStream(ERR, true, UTF_8));
        interceptExit();
        var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            run(line.split("\t", -1));
            answers.println(answer);
        }
        System.exit(0);
    }

    /** It uses reflection, because this file is compiled with another version of Kafka than that of the tools. */
    private static void interceptExit() throws ReflectiveOperationException {
        Class<?> procedure = Class.forName("org.apache.kafka.common.utils.Exit$Procedure");
        Object handler = Proxy.newProxyInstance(procedure.getClassLoader(), new Class<?>[] {procedure}, (proxy, method, arguments) -> {
            end((Integer) arguments[0]);
            throw new Error("the tool has exited");
        });
        procedure.getEnclosingClass().getMethod("setExitProcedure", procedure).invoke(null, handler);
    }

    private static void run(String[] words) {
        OUT.reset();
        ERR.reset();
        answer = null;
        try {
            Class.forName(words[0]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            end(0);
        } catch (ReflectiveOperationException problem) {
            (problem instanceof InvocationTargetException ? problem.getCause() : problem).printStackTrace();
            end(1);
        }
    }

    /** Only the first call counts, because a real process would have ended there. */
    private static void end(int code) {
        var base64 = Base64.getEncoder();
        if (answer == null) answer = code + " " + base64.encodeToString(OUT.toByteArray()) + " " + base64.encodeToString(ERR.toByteArray());
    }
}
