import java.lang.reflect.Constructor;
import java.lang.reflect.Executable;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.tools.ToolProvider;

/** Prints what a program can reach in the Java client, which is in the working directory. */
final class ListJava {
    private ListJava() {}

    public static void main(String[] args) throws Exception {
        Path classes = Files.createDirectory(Path.of("classes"));
        List<String> arguments = new ArrayList<>(List.of("-proc:none", "-encoding", "UTF-8", "-d", "classes"));
        arguments.addAll(filesBelow(Path.of("src/main/java"), ".java"));
        if (ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments.toArray(String[]::new)) != 0) {
            System.exit(1);
        }
        try (URLClassLoader loader = new URLClassLoader(new URL[] {classes.toUri().toURL()})) {
            for (String file : filesBelow(classes, ".class")) {
                String name = file.replaceAll("^classes/|\\.class$", "").replace('/', '.');
                if (name.endsWith("-info")) {
                    continue;
                }
                Class<?> type = Class.forName(name, false, loader);
                if (isReachable(type)) {
                    printClass(type);
                }
            }
        }
    }

    private static List<String> filesBelow(Path folder, String ending) throws Exception {
        try (Stream<Path> files = Files.walk(folder)) {
            return files.map(Path::toString).filter(name -> name.endsWith(ending)).toList();
        }
    }

    private static boolean isReachable(Class<?> type) {
        return type == null || Modifier.isPublic(type.getModifiers()) && isReachable(type.getEnclosingClass());
    }

    private static void printClass(Class<?> type) {
        String name = type.getName();
        System.out.println((type.isInterface() ? "interface " : "class ") + name);
        printSupertypes(name, type);
        if (type.isInterface() && !type.isSealed()) {
            // One more abstract method would break the programs that implement the interface.
            System.out.println(name + " is implemented by defining " + Arrays.stream(type.getMethods())
                    .filter(method -> Modifier.isAbstract(method.getModifiers()))
                    .map(Method::getName).sorted().toList());
        }
        for (Constructor<?> constructor : type.getConstructors()) {
            System.out.println("new " + name + describeCall(constructor));
            if (!Modifier.isFinal(type.getModifiers()) && !type.isSealed()) {
                System.out.println(name + " can be extended");
            }
        }
        for (Method method : type.getMethods()) {
            if (method.getDeclaringClass().getClassLoader() == type.getClassLoader()) {
                System.out.println(describeMember(name, method.getModifiers(), method.getName())
                        + describeCall(method) + " returns " + method.getGenericReturnType().getTypeName());
            }
        }
        for (Field field : type.getFields()) {
            System.out.println(describeMember(name, field.getModifiers(), field.getName())
                    + " is of type " + field.getGenericType().getTypeName());
        }
    }

    private static void printSupertypes(String name, Class<?> type) {
        List<Class<?>> parents = new ArrayList<>(List.of(type.getInterfaces()));
        if (type.getSuperclass() != null && type.getSuperclass() != Object.class) {
            parents.add(type.getSuperclass());
        }
        for (Class<?> parent : parents) {
            if (isReachable(parent)) {
                System.out.println(name + " is a " + parent.getName());
            }
            printSupertypes(name, parent);
        }
    }

    private static String describeMember(String className, int modifiers, String name) {
        return className + (Modifier.isStatic(modifiers) ? "." : "#") + name;
    }

    /** Includes the checked exceptions, because a caller stops compiling if one is added or removed. */
    private static String describeCall(Executable call) {
        String parameters = Arrays.stream(call.getGenericParameterTypes())
                .map(Type::getTypeName).collect(Collectors.joining(", "));
        String checked = Arrays.stream(call.getGenericExceptionTypes())
                .filter(thrown -> !(thrown instanceof Class<?> known && RuntimeException.class.isAssignableFrom(known)))
                .map(thrown -> " throws " + thrown.getTypeName()).sorted().collect(Collectors.joining());
        return "(" + parameters + ")" + (call.isVarArgs() ? " with varargs" : "") + checked;
    }
}
