import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.stream.IntStream;

/** Reaches the methods that only some releases of the client have. */
final class Releases {
    private Releases() { }

    static boolean has(Class<?> type, String name) {
        return Arrays.stream(type.getMethods()).anyMatch(method -> method.getName().equals(name));
    }

    /** Calls the public method of this name that accepts the arguments. */
    @SuppressWarnings("unchecked")
    static <T> T call(Object target, String name, Object... arguments) throws ReflectiveOperationException {
        for (Method method : target.getClass().getMethods()) {
            if (method.getName().equals(name) && accepts(method.getParameterTypes(), arguments)) return (T) method.invoke(target, arguments);
        }
        throw new NoSuchMethodException(name);
    }

    private static boolean accepts(Class<?>[] types, Object[] arguments) {
        return types.length == arguments.length && IntStream.range(0, types.length).allMatch(at -> types[at].isInstance(arguments[at]));
    }
}
